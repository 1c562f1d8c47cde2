// The file stores of two programs in Node.js: one has crashed, and the other has closed its runtime.
import assert from "node:assert/strict";
import { cpSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { setImmediate as endOfTask } from "node:timers/promises";
import { rewindClock } from "./age.mjs";
import { current } from "./build.mjs";
import { poll } from "./content/site.mjs";
import { newFolder } from "./fixture.mjs";
import { expected, leaveJobs, leaveMessages, resume } from "./pair.mjs";

// Their sessions take over 8 kB, from which a store writes its changes, and not its whole state.
const bystanders = 24;

/** @param {import("./build.mjs").Build} build @param {string} url @param {string} folder */
export async function connectStored(build, url, folder) {
  const { fileStore } = await build.import("./node");
  return build.connect(url, { store: fileStore(folder) });
}

/** Copies the store of a running runtime. Its writes are synchronous, so that is what a kill would leave. */
export async function copyAsCrashed(live, target) {
  await endOfTask();
  cpSync(live, target, { recursive: true });
}

/** @param {import("./build.mjs").Build} build @param {import("./fixture.mjs").Fixture} fixture */
export async function record(build, { folder, facts }) {
  const node = await build.startNode();
  const stores = [newFolder(), join(folder, "closed")];
  const pair = await Promise.all(stores.map((store) => connectStored(build, node.url, store)));
  await leaveMessages(pair);
  for (let i = 0; i < bystanders; i++) await (await build.connect(node.url)).send(`${pair[0].address}/side`, i);
  await node.kill();
  await leaveJobs(pair);
  // Some releases put off a write while nothing leaves the process.
  await poll(() => stores.every((store) => readFileSync(join(store, "records")).includes("jobs")));
  await copyAsCrashed(stores[0], join(folder, "crashed"));
  facts.recordedAt = Date.now();
  facts.addresses = pair.map((me) => me.address);
  await pair[1].close();
}

/** @param {import("node:test").TestContext} t @param {import("./fixture.mjs").Fixture} fixture */
export async function open(t, fixture) {
  const node = await current.startNode();
  t.after(() => node.kill());
  rewindClock(t, fixture);
  const connect = (name) => connectStored(current, node.url, join(fixture.folder, name));
  const connectPair = () => Promise.all(["crashed", "closed"].map(connect));
  const pair = await connectPair();
  t.after(() => Promise.all(pair.map((me) => me.close())));
  const report = await resume(pair, () => current.connect(node.url, { name: "absent" }));
  assert.deepEqual(report, expected(fixture.facts.addresses));

  // The next run reads what this build has written over the release's records.
  const [a, b] = await connectPair();
  t.after(() => Promise.all([a.close(), b.close()]));
  const losses = [];
  for (const me of [a, b]) for (const name of ["reset", "gap"]) me.on(name, () => losses.push(name));
  b.on("message", (message) => void message.reply(message.value));
  assert.deepEqual([(await a.request(b.address, "again")).value, losses], ["again", []]);
}
