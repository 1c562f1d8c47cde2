// Pages use every feature while their server and storage fail or never answer. `make pages` runs more seeds.
// SEEDS and FIRST_SEED choose the seeds, BROWSERS the browsers, and DIST another build of the package.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { seeds } from "../../../internal/testbed/tier.mjs";
import { root } from "../corpus.mjs";
import { contentOf } from "../page-faults/file.js";
import { generator } from "../page-faults/random.js";
import { brokenRules } from "../page-faults/rules.mjs";
import { readFiles, startSite } from "../page-faults/site.mjs";
import { browser } from "./chromium.mjs";
import { sharedNode } from "./clients.mjs";
import { firefox } from "./firefox.mjs";
import { serve } from "./serve.mjs";

// Seeds take turns in this list. One costs Firefox three times as much.
const browsers = "chromium,chromium,chromium,firefox";
const defaultSeeds = 12;
const { BROWSERS = browsers, DIST = `${root}web/dist` } = process.env;
const atOnce = 12;
const library = readFiles(DIST);
const node = sharedNode();

const launchers = {
  async chromium(t, url) {
    const chromium = await browser();
    t.after(() => chromium.close());
    const page = await chromium.newPage();
    await page.goto(url);
    return page;
  },
  firefox(t, url) {
    const driver = firefox();
    t.after(() => driver.close());
    return driver.open(url);
  },
};

/** Opens a page that runs each seed in a frame. Returns a function that runs one, and resolves with its log. */
async function openHost(t, name) {
  const server = await serve({ "/": { type: "text/html", body: "<!doctype html><body>" } });
  t.after(server.close);
  const page = await launchers[name](t, server.url);
  await page.evaluate(() => {
    globalThis.logs = {};
    addEventListener("message", ({ data }) => {
      logs[data.name] = data.log;
      document.getElementById(data.name).remove();
    });
  });
  return async (id, src) => {
    await page.evaluate((frame) => void document.body.append(Object.assign(document.createElement("iframe"), frame)), {
      id,
      src,
    });
    // Firefox's driver takes one call at a time, so no call may wait in the page.
    for (;;) {
      const log = await page.evaluate((id) => logs[id], id);
      if (log) return log;
      await sleep(500);
    }
  };
}

/** The other end of a seed's traffic. */
async function startPeer(t, plan) {
  const me = await node.join(t);
  const [arrived, delivered] = [[], []];
  const listener = async (message) => {
    const { id, sendBack, version } = message.value;
    arrived.push(id);
    // The page judges how it ends.
    if (version !== undefined) me.sendStream(message.from, contentOf(version)).catch(() => undefined);
    let failure = {};
    try {
      if (sendBack) await me.send(message.from, { id: sendBack, with: new Map() }, { deadline: 50_000 });
      if (sendBack) delivered.push(sendBack);
    } catch ({ code, message }) {
      failure = { code, message, maybe: true };
    }
    if (message.wantsReply) void message.reply({ id, ...failure });
  };
  me.on("message", listener, { concurrency: 16 });
  me.on("stream", (stream) =>
    stream.pipeTo(new WritableStream({ write: (id) => void arrived.push(`${Buffer.from(id)}`) })),
  );
  (await me.join(plan.name, { secret: plan.secret })).on("message", ({ value }) => void arrived.push(value.id));
  return { me, arrived, delivered };
}

/** Counts the calls that succeeded, and the faults of each kind that struck. */
async function runSeed(t, runFrame, seed) {
  const random = generator(`plan ${seed}`);
  const plan = {
    name: `seed${seed}`,
    node: node.url,
    loads: random.pick([2, 3]),
    keep: random.chance(0.8),
    secret: random.pick([undefined, "a secret of sixteen bytes"]),
    serverFaults: random.pick([0, 0.1, 0.25]),
    storageFaults: random.pick([0, 0.02, 0.08, 0.25]),
  };
  const site = await startSite(library, generator(`site ${seed}`), plan.serverFaults);
  t.after(site.close);
  const { me, arrived, delivered } = await startPeer(t, plan);
  const log = await runFrame(
    plan.name,
    `${site.url}#${encodeURIComponent(JSON.stringify({ ...plan, peer: me.address }))}`,
  );
  const broken = brokenRules(plan, log, arrived, delivered);
  if (broken.length > 0)
    assert.fail([...broken, "", ...[plan, ...log].map((entry) => JSON.stringify(entry))].join("\n"));
  const count = (name) => log.filter(({ event }) => event === name).length;
  return {
    succeeded: log.filter(({ event, id }) => event === "done" && id).length,
    serverFaults: site.faults(),
    storageFaults: count("storage fault"),
    fileFaults: count("file fault"),
  };
}

test("pages keep their promises while their server and storage fail", { concurrency: atOnce }, async (t) => {
  const names = BROWSERS.split(",");
  const hosts = {};
  for (const name of names) hosts[name] ??= await openHost(t, name);
  const totals = { succeeded: 0, serverFaults: 0, storageFaults: 0, fileFaults: 0 };
  const runs = seeds(defaultSeeds).map((seed) =>
    t.test(`seed ${seed} in ${names[seed % names.length]}`, async (t) => {
      const counts = await runSeed(t, hosts[names[seed % names.length]], seed);
      for (const kind in totals) totals[kind] += counts[kind];
    }),
  );
  await Promise.all(runs);
  t.diagnostic(JSON.stringify(totals));
  assert.ok(totals.succeeded > 0);
  if (runs.length < defaultSeeds) return; // a few seeds may plan no fault of some kind
  for (const kind of ["serverFaults", "storageFaults", "fileFaults"]) assert.ok(totals[kind] > 0, `no ${kind} struck`);
});
