// The data folders of three members that were killed.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { freeAddress } from "../../internal/testbed/launcher.mjs";
import { current } from "./build.mjs";
import { check, partsByStage, partsOf, write } from "./content/index.mjs";
import { configOf, listenerFlags, littleMemory, poll, Site } from "./content/site.mjs";
import { keyIdOf } from "./data.mjs";

export const concurrency = 3;
export const costly = true;

const names = ["a", "b", "c"];
const lastingParts = (version) => partsOf(version).filter(({ expires }) => !expires);
const marksIn = (folder) => names.map((name) => join(folder, name, "damaged/incomplete")).filter(existsSync);

/** Prepares the members. They know each other by name, so their ports may differ from run to run. */
async function members(build, { version, folder }, config) {
  const routes = await Promise.all(names.map(freeAddress));
  const shared = ["--cluster", routes.join(), "--cluster-secret", randomUUID(), ...listenerFlags];
  const own = (name, i) => ["--cluster-member", name, "--cluster-listen", routes[i], "--data", join(folder, name)];
  return Promise.all(
    names.map((name, i) => build.node([...shared, ...own(name, i)], { ...configOf(version), ...config })),
  );
}

/** Starts the members, and returns the one that owns the queues. */
async function start(nodes) {
  await Promise.all(nodes.map((node) => node.start()));
  for (const node of nodes) await poll(() => node.isReady());
  const owns = ({ output }) => output.lastIndexOf("now owns the queues") > output.lastIndexOf("no longer owns the");
  await poll(() => nodes.some(owns));
  return nodes.find(owns);
}

const killAll = (nodes) => Promise.all(nodes.map((node) => node.kill()));

/** @param {import("./build.mjs").Build} build @param {import("./fixture.mjs").Fixture} fixture */
export async function record(build, fixture) {
  const { first, rest } = partsByStage(lastingParts(fixture.version));
  if (first.length > 0) {
    const nodes = await members(build, fixture, littleMemory);
    const owner = await start(nodes);
    await write(new Site(build, owner, fixture), first);
    await poll(async () => (await owner.metric("room_logs_offloaded")) > 0);
    await Promise.all(nodes.map((node) => node.stop())); // which makes Raft snapshots
  }
  const nodes = await members(build, fixture);
  const owner = await start(nodes);
  await write(new Site(build, owner, fixture), rest);
  fixture.facts.keyId = await keyIdOf(owner);
  await killAll(nodes);
  if (fixture.version.isAtLeast("0.6.0")) await leaveIncompleteCopy(nodes, fixture);
}

/** @param {string} data a member's folder */
function damageJournal(data) {
  const block = readdirSync(data, { recursive: true }).find((name) => /_journal\/msgs\/\d+\.blk$/.test(name));
  const bytes = readFileSync(join(data, block));
  bytes[bytes.length >> 3] ^= 1; // before the snapshot, so that Raft's log cannot restore it
  writeFileSync(join(data, block), bytes);
}

/** A damaged member marks its copy and starts if its vote is needed. In 0.6.0, that takes a second damaged one. */
async function leaveIncompleteCopy([a, b, c], { version, folder }) {
  const [damaged, started] = version.isAtLeast("0.7.0") ? [["c"], [a, c]] : [names.slice(1), [a, b, c]];
  for (const name of damaged) damageJournal(join(folder, name));
  for (const node of started) node.start().catch(() => undefined); // it may be killed before it is ready
  await poll(() => marksIn(folder).length > 0);
  await killAll(started);
  for (const mark of marksIn(folder)) writeFileSync(mark, readFileSync(mark, "utf8").replaceAll(`${folder}/`, ""));
}

/** @param {import("node:test").TestContext} t @param {import("./fixture.mjs").Fixture} fixture */
export async function open(t, fixture) {
  const { version, folder, facts } = fixture;
  assert.equal(marksIn(folder).length > 0, version.isAtLeast("0.6.0"));
  const nodes = await members(current, fixture, { api: true });
  t.after(() => killAll(nodes));
  const owner = await start(nodes);
  assert.equal(await keyIdOf(owner), facts.keyId);
  await check(t, new Site(current, owner, fixture), lastingParts(version));
  await poll(() => marksIn(folder).length === 0); // the member has fetched a whole copy
}
