// The data folder of a single node that was killed, and the release's own archive of it.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { cpSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { long } from "../../internal/testbed/tier.mjs";
import { noteAgeAsClockStep } from "./age.mjs";
import { current } from "./build.mjs";
import { check, partsByStage, partsOf, write } from "./content/index.mjs";
import { configOf, listenerFlags, littleMemory, poll, Site } from "./content/site.mjs";
import { newFolder } from "./fixture.mjs";

export const concurrency = 2;

const run = promisify(execFile);

/** @type {(node: import("../../internal/testbed/launcher.mjs").Node) => Promise<string>} */
export const keyIdOf = async (node) => (await node.prints(/^Peers .* (\S+)\n/m))[1];

/** @param {import("./build.mjs").Build} build @param {import("./fixture.mjs").Fixture} fixture */
export async function record(build, fixture) {
  const { version, folder, facts } = fixture;
  const data = join(folder, "data");
  const start = (config) => build.startNode(["--data", data, ...listenerFlags], { ...configOf(version), ...config });
  const { first, rest } = partsByStage(partsOf(version));
  if (first.length > 0) {
    const node = await start(littleMemory);
    await write(new Site(build, node, fixture), first);
    await poll(async () => (await node.metric("room_logs_offloaded")) > 0);
    await node.stop();
  }
  const node = await start();
  await write(new Site(build, node, fixture), rest);
  facts.keyId = await keyIdOf(node);
  await node.kill();
  if (version.isAtLeast("0.3.0")) await run(build.command, ["export", "--data", copyOf(data), join(folder, "archive")]);
}

function copyOf(folder) {
  const copy = newFolder();
  cpSync(folder, copy, { recursive: true });
  return copy;
}

/** @param {import("node:test").TestContext} t @param {import("./fixture.mjs").Fixture} fixture */
export async function open(t, fixture) {
  const { version, folder, facts } = fixture;
  const checkFolder = async (t, data) => {
    noteAgeAsClockStep(data, fixture);
    const node = await current.startNode(["--data", data, ...listenerFlags], { ...configOf(version), api: true });
    t.after(() => node.kill());
    assert.equal(await keyIdOf(node), facts.keyId);
    await check(t, new Site(current, node, fixture), partsOf(version));
  };
  const checkArchive = async (t, archive) => {
    const data = newFolder();
    await run(current.command, ["import", "--data", data, archive]);
    await checkFolder(t, data);
  };
  await t.test("the folder", (t) => checkFolder(t, copyOf(join(folder, "data"))));
  if (version.isAtLeast("0.3.0")) await t.test("its archive", (t) => checkArchive(t, join(folder, "archive")));
  await t.test("this build's archive of the folder", version.isAtLeast("0.3.0") ? long : {}, async (t) => {
    const archive = join(newFolder(), "archive");
    await run(current.command, ["export", "--data", join(folder, "data"), archive]);
    await checkArchive(t, archive);
  });
}
