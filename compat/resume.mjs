// Replaces a released JavaScript program that has stored state with the current one, with messages pending both ways.
// With `downgrade`, the release gets the state of the current program instead, and must refuse it and leave it alone.
// Usage: node resume.mjs FileStore|WebKitState|DurableObject RELEASE_DIST NODE_URL [downgrade]
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, extname, join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { Program } from "../internal/testbed/launcher.mjs";
import { connect, load } from "../web/dist/hyroute.js";

/**
 * @typedef {import("node:test").TestContext} Context
 * @typedef {object} Subject
 * @property {string} url of the node
 * @property {(version: "release" | "current") => Promise<string>} start returns the program's address
 * @property {() => Promise<unknown>} stop
 * @property {() => Promise<string>} [refusal] starts and ends the release, and returns its error
 * @property {() => Promise<unknown>} [stored] digests of the stopped program's records
 */

/** @param {string} path */
const here = (path) => fileURLToPath(new URL(path, import.meta.url));
/** @param {string | Buffer} content */
const digest = (content) => createHash("sha256").update(content).digest("hex");
const [kind, release, url, mode] = process.argv.slice(2);
const dists = { release, current: here("../web/dist") };
const scratch = mkdtempSync(join(tmpdir(), "hyroute-resume-"));
process.on("exit", () => rmSync(scratch, { recursive: true, force: true }));

/** @param {Context} t @returns {Subject} */
function fileStore(t) {
  let program;
  t.after(() => program?.kill());
  const launch = (version, ready) => {
    const source = `
      import { connect } from ${JSON.stringify(`${dists[version]}/hyroute.js`)};
      import { fileStore } from ${JSON.stringify(`${dists[version]}/node.js`)};
      import { echo } from ${JSON.stringify(here("worker/echo.mjs"))};
      const me = await connect("${url}", { store: fileStore(${JSON.stringify(scratch)}) });
      me.on("message", (message) => echo(me, message));
      await me.ready;
      console.log("ready at", me.address);`;
    program = new Program([process.execPath, "--input-type=module", "--eval", source], { ready });
    return program.start();
  };
  return {
    url,
    async start(version) {
      await launch(version, /^ready at (.*)\n/m);
      return program.ready.exec(program.output)[1];
    },
    stop: () => program.kill(),
    async refusal() {
      await launch("release", /^ready at|code: 'store'/m);
      await program.kill();
      return program.output;
    },
    stored: async () => ["key.pem", "records"].map((name) => digest(readFileSync(join(scratch, name)))),
  };
}

/** @param {Context} t @returns {Promise<Subject>} */
async function webKitPage(t) {
  const { serve } = await import("../web/test/real/serve.mjs");
  const { webkit } = await import("../web/test/real/webkit.mjs");
  const types = { ".js": "text/javascript", ".wasm": "application/wasm" };
  const files = {
    "/": { type: "text/html", body: "<!doctype html><title>upgrade</title>" },
    "/echo.js": { type: types[".js"], body: readFileSync(here("worker/echo.mjs")) },
  };
  for (const [version, dist] of Object.entries(dists)) {
    for (const name of readdirSync(dist).filter((name) => types[extname(name)])) {
      files[`/${version}/${name}`] = { type: types[extname(name)], body: readFileSync(join(dist, name)) };
    }
  }
  const [page, server] = await Promise.all([webkit(), serve(files)]);
  t.after(() => Promise.all([page.close(), server.close()]));
  await page.goto(server.url);
  return {
    url,
    start: (version) =>
      page.evaluate(
        async ([version, url]) => {
          const [{ connect }, { echo }] = await Promise.all([import(`/${version}/hyroute.js`), import("/echo.js")]);
          const me = await connect(url, { keep: true });
          me.on("message", (message) => echo(me, message));
          await me.ready;
          return me.address;
        },
        [version, url],
      ),
    async stop() {
      await page.reload();
      assert.match(await page.evaluate(() => Object.keys(localStorage).join()), /hyroute state/);
    },
  };
}

/** @param {Context} t @returns {Promise<Subject>} */
async function durableObject(t) {
  const { bundle, configure } = await import("../e2e/workerd/bundle.mjs");
  const { deploy, secret } = await import("../e2e/workerd/deployment.mjs");
  const build = (version) => bundle(here("worker/wrangler.json"), join(scratch, version), dists[version]);
  const bundles = { release: build("release"), current: build("current") };
  const site = await deploy(bundles.release);
  t.after(site.stop);
  const folder = dirname(site.workerd.command.find((word) => word.endsWith(".capnp")));
  const launch = async (version, vars) => {
    await site.workerd.kill();
    configure(bundles[version], folder, { HYROUTE_URL: site.url, HYROUTE_SECRET: secret, ...vars });
    await site.workerd.start();
  };
  const call = async (method) => {
    const response = await fetch(`${site.workerUrl}/${method}`, { headers: { connection: "close" } });
    const text = await response.text();
    await site.workerd.kill();
    return text;
  };
  return {
    url: site.url,
    async start(version) {
      await launch(version);
      return "hyperty://localhost/object-a";
    },
    stop: () => site.workerd.kill(),
    async refusal() {
      await launch("release");
      return `${await call("address")}\n${site.workerd.output}`;
    },
    async stored() {
      await launch("current", { INSPECTING: "yes" });
      const rows = JSON.parse(await call("records"));
      return rows.map(({ key, part, hex }) => `${key} ${part} ${digest(hex)}`);
    },
  };
}

const subjects = { FileStore: fileStore, WebKitState: webKitPage, DurableObject: durableObject };
const earlier = ["text", { json: [1, 2] }, new Set([1n]), "x".repeat(150_000), ...Array(20).keys()];
const later = ["after", "the upgrade"];
const last = ["after", "a further stop"];
// Their sessions take over 8 kB, from which a store no longer writes its state whole.
const peerCount = 24;
const refusal = /cannot open the store: .*(made by another version|use the version that wrote it).*/;
const module = await load();

/** A peer of the program. The echoes stay pending until `expect`, because it does not listen before. */
async function connectPeer(t, subject, address) {
  const me = await connect(subject.url, { module, readyTimeout: 120_000 });
  t.after(() => me.close());
  const [sent, losses] = [[], []];
  for (const name of ["reset", "gap"]) me.on(name, () => losses.push(name));
  return {
    send(values) {
      sent.push(...values);
      return Promise.all(values.map((value) => me.send(address, value, { deadline: 120_000 })));
    },
    async expect() {
      const received = [];
      await new Promise((done) => {
        me.on("message", ({ value }) => {
          received.push(value);
          if (value === sent.at(-1)) done();
        });
      });
      assert.deepEqual({ received, losses }, { received: sent, losses: [] });
    },
  };
}

await test(kind, { timeout: 180_000 }, async (t) => {
  const subject = await subjects[kind](t);
  const address = await subject.start(mode === "downgrade" ? "current" : "release");
  const length = kind === "WebKitState" ? 1 : peerCount;
  const peers = await Promise.all(Array.from({ length }, () => connectPeer(t, subject, address)));
  const sendAll = (values) => Promise.all(peers.map((peer) => peer.send(values)));

  await sendAll(["before"]);
  await peers[0].send(earlier);
  await subject.stop();
  const before = mode === "downgrade" && (await subject.stored());
  const sentLater = sendAll(later);
  if (before) {
    const error = await subject.refusal();
    assert.match(error, refusal);
    t.diagnostic(refusal.exec(error)[0]);
    assert.deepEqual(await subject.stored(), before);
  }
  assert.equal(await subject.start("current"), address);
  await sentLater;

  // A few small steps, so that a series of changes follows the whole state.
  for (const peer of peers.slice(-3)) await peer.send(["between"]);
  await subject.stop();
  const [, resumed] = await Promise.all([sendAll(last), subject.start("current")]);
  assert.equal(resumed, address);
  await Promise.all(peers.map((peer) => peer.expect()));
});
