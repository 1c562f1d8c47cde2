// Runs the Cloudflare example under the real Vite plugin and Sentry, and the object's test of docs/testing.md.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { EventEmitter, once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { delimiter, join } from "node:path";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { freePort, hyroute, Node } from "../../internal/testbed/launcher.mjs";
import { isLong, long } from "../../internal/testbed/tier.mjs";
import { until } from "../../internal/testbed/until.mjs";
import { connect } from "../../web/dist/hyroute-node.js";
import { projectWith, writeExamples } from "./guides.mjs";
import { packServer, root, run, start, writeFiles } from "./workspace.mjs";
import { needsRecentNode, offline, recentNodeFolder } from "./wrangler.mjs";

const packages = [
  "@cloudflare/vite-plugin@1.72.0",
  "@sentry/cloudflare@11.27.0",
  "vite@7.3.8",
  "vitest@4.1.12",
  "wrangler@4.170.0",
];
const counter = "hyperty://localhost/counter-main";
// An object hibernates within 16 s of its last event, and any look at it would wake it.
const hibernationTime = 20_000;
const read = (path) => readFileSync(join(root, path), "utf8");

const viteConfig = `
  import { cloudflare } from "@cloudflare/vite-plugin";
  export default { plugins: [cloudflare({ inspectorPort: false, persistState: false })], publicDir: false };`;

const untraced = "export const traceObject = (Class) => Class, traceWorker = (worker) => worker;";
const traced = `
  import { instrumentDurableObjectWithSentry, withSentry } from "@sentry/cloudflare";
  const options = (env) => ({ dsn: env.SENTRY_DSN, tracesSampleRate: 1 });
  export const traceObject = (Class) => instrumentDurableObjectWithSentry(options, Class);
  export const traceWorker = (worker) => withSentry(options, worker);`;

/** The example's worker, with a room, an alarm and RPC methods. @param {number} version */
const main = (version) => `
  import { traceObject, traceWorker } from "./trace.js";
  import example, { Counter as Example } from "./worker.js";

  export const Counter = traceObject(class extends Example {
    instance = crypto.randomUUID();
    async onStart(me) {
      this.room = await me.join("lobby");
    }
    status() {
      return { version: ${version}, members: this.room.members.length, instance: this.instance };
    }
    async remind() {
      await this.ctx.storage.setAlarm(Date.now() + 50);
      return this.ctx.getWebSockets().length;
    }
    onAlarm() {
      return this.room.broadcast("alarm");
    }
    fail() {
      throw new Error("this method fails on purpose");
    }
  });

  export default traceWorker({
    async fetch(request, env) {
      const [, kind, method] = new URL(request.url).pathname.split("/");
      if (kind === "version") return Response.json(${version});
      if (kind !== "rpc") return example.fetch(request, env);
      return Response.json(await env.COUNTERS.getByName("counter-main")[method]().catch(() => "failed"));
    },
  });`;

/** Stands in for Sentry's server. @param {import("node:test").TestContext} t */
async function startSentry(t) {
  const events = new EventEmitter();
  let received = "";
  const server = createServer(async (request, response) => {
    const body = await text(request).catch(() => "");
    received += body;
    response.end("{}");
    events.emit("envelope");
  });
  await once(server.listen(await freePort(), "127.0.0.1"), "listening");
  t.after(() => server.close().closeAllConnections());
  const receives = (part) => until(events, "envelope", () => received.includes(part));
  return { dsn: `http://key@127.0.0.1:${server.address().port}/1`, receives, received: () => received };
}

/**
 * Starts the example's node and worker, and a client in the object's room.
 * @param {import("node:test").TestContext} t
 * @param {{ project: string, env: object }} tools
 * @param {"vite" | "wrangler"} server
 * @param {string} [dsn]
 */
async function develop(t, { project, env }, server, dsn) {
  const nodePort = await freePort();
  const port = await freePort();
  const secret = randomBytes(32).toString("hex");
  const example = (name) =>
    read(`examples/cloudflare/${name}`).replace(":8080", `:${nodePort}`).replace("localhost:8787", `127.0.0.1:${port}`);
  const config = { ...JSON.parse(example("wrangler.json")), main: "main.js" };
  writeFiles(project, {
    ".dev.vars": `HYROUTE_SECRET=${secret}\nSENTRY_DSN=${dsn ?? ""}`,
    "main.js": main(1),
    "node.yaml": example("node.yaml"),
    "trace.js": dsn ? traced : untraced,
    "vite.config.js": viteConfig,
    "worker.js": example("worker.js"),
    "wrangler.json": JSON.stringify({ ...config, compatibility_flags: dsn ? ["nodejs_compat"] : [] }),
  });
  const nodeOptions = { cwd: project, env: { ...process.env, HYROUTE_SECRET: secret } };
  const node = await new Node(["--config", "node.yaml", "--listen", `127.0.0.1:${nodePort}`], nodeOptions).start();
  t.after(() => node.stop());
  const flags = {
    vite: ["--host=127.0.0.1", "--strictPort"],
    wrangler: ["--local", "--ip=127.0.0.1", "--inspector-port=0", `--persist-to=state-${port}`],
  };
  const command = ["env", ...offline, `node_modules/.bin/${server}`, "dev", `--port=${port}`, ...flags[server]];
  const prints = start(t, project, command, env);
  await prints(/Ready on|Local/);

  const me = await connect(`localhost:${nodePort}`);
  t.after(() => me.close());
  const room = await me.join("lobby");
  const left = [];
  room.on("leave", (member) => left.push(member));
  const next = (source) => new Promise((resolve) => source.on("message", ({ value }) => resolve(value)));
  const get = async (path) => (await fetch(`http://127.0.0.1:${port}/${path}`)).json();
  return {
    get,
    left,
    async add() {
      const [{ count }] = await Promise.all([next(me), me.send(counter, { add: 1 })]);
      return count;
    },
    async remind() {
      assert.deepEqual(await Promise.all([get("rpc/remind"), next(room)]), [0, "alarm"]);
    },
    async save(version) {
      writeFiles(project, { "main.js": main(version) });
      while ((await get("version")) !== version) await sleep(50);
    },
  };
}

/** @param {Awaited<ReturnType<typeof develop>>} site */
async function saveRepeatedly({ get, add, remind, save, left }) {
  for (let version = 1; version <= 6; version++) {
    if (version > 1) await save(version);
    // The first event of an instance is in turn an RPC call and a message.
    const early = version % 2 ? await get("rpc/status") : undefined;
    assert.equal(await add(), version);
    const status = early ?? (await get("rpc/status"));
    assert.deepEqual([status.version, status.members], [version, 2]);
  }
  await remind();
  assert.deepEqual(left, []);
}

test("Cloudflare's tools", { ...(isLong ? needsRecentNode() : long), timeout: 900_000 }, async (t) => {
  const project = await projectWith("cloudflare-tools", [...packages, ...(await packServer())]);
  const env = { PATH: (await recentNodeFolder()) + delimiter + process.env.PATH };
  const tools = { project, env };
  const timeout = 120_000;

  await t.test("vite dev keeps the example's object through saved files", { timeout }, async (t) => {
    await saveRepeatedly(await develop(t, tools, "vite"));
  });

  await t.test("vite dev does so with Sentry too", { timeout }, async (t) => {
    const { dsn } = await startSentry(t);
    await saveRepeatedly(await develop(t, tools, "vite", dsn));
  });

  await t.test("Sentry sees the errors and storage calls of an object that hibernates", { timeout }, async (t) => {
    const sentry = await startSentry(t);
    const { get, add, remind, left } = await develop(t, tools, "wrangler", sentry.dsn);
    const before = await get("rpc/status");
    assert.equal(before.members, 2);
    assert.equal(await add(), 1);
    await remind();
    await sleep(hibernationTime);
    assert.equal(await add(), 2);
    assert.notEqual((await get("rpc/status")).instance, before.instance);
    assert.equal(await get("rpc/fail"), "failed");
    await sentry.receives("this method fails on purpose");
    await sentry.receives("durable_object_storage_setAlarm");
    assert.doesNotMatch(sentry.received(), /_hyroute/);
    assert.deepEqual(left, []);
  });

  await t.test("the object's test of docs/testing.md passes", { timeout }, async () => {
    const blocks = [...read("docs/cloudflare.md").matchAll(/^```(?:js|json)\n(.*?)^```/gms)];
    const files = {
      "worker.js": blocks[0][1],
      "wrangler.json": blocks[1][1],
      "vitest.config.js": "export default {};",
    };
    writeFiles(project, { ...files, ".dev.vars": "HYROUTE_SECRET=the test does not use this secret" });
    writeExamples(project, ["testing.md"], { 8787: await freePort() });
    const command = ["env", ...offline, "node_modules/.bin/vitest", "run", "counter.test.js"];
    assert.match(await run(project, command, { ...env, HYROUTE: hyroute }), /1 passed/);
  });
});
