// The stores of two Go programs, and a key file of the command. compat/native_store_test.go opens them.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { Program } from "../../internal/testbed/launcher.mjs";
import { newFolder } from "./fixture.mjs";

/** Builds NAME/main.go with a release's packages, and returns its path. */
function compile(build, name) {
  const folder = newFolder();
  const [overlay, program] = [join(folder, "overlay.json"), join(folder, name)];
  const source = fileURLToPath(new URL(`${name}/main.go`, import.meta.url));
  writeFileSync(overlay, JSON.stringify({ Replace: { [join(build.root, "recorder/main.go")]: source } }));
  const flags = ["-trimpath", "-buildvcs=false", "-ldflags=-w", "-overlay", overlay, "-o", program];
  execFileSync("go", ["build", "-C", build.root, ...flags, "./recorder"], {
    env: { ...process.env, CGO_ENABLED: "0" },
  });
  return program;
}

/** @param {import("./build.mjs").Build} build @param {string} folder */
async function recordStalled(build, folder) {
  const node = await build.startNode();
  const recorder = await new Program([compile(build, "stalled"), node.url, folder], { ready: /^connected/m }).start();
  node.child.kill("SIGSTOP");
  recorder.child.stdin.end();
  assert.deepEqual(await recorder.ended, [0, null], recorder.output);
  await node.kill();
}

/** @param {import("./build.mjs").Build} build @param {import("./fixture.mjs").Fixture} fixture */
export async function record(build, { version, folder, facts }) {
  // Later formats have only added fields to what is in flight, so one old release shows that they are all skipped.
  facts.hasStalled = version.name === "0.2.0";
  if (facts.hasStalled) await recordStalled(build, folder);

  const node = await build.startNode();
  const listen = [build.command, "listen", "--node", node.url, "--key", join(folder, "key.pem"), "--json"];
  const listener = await new Program(listen).start();
  [facts.keyRuntime] = await listener.prints(/runtime:\/\/localhost\/\w+(?=")/);
  await listener.kill();

  const recorder = await new Program([compile(build, "native"), node.url, folder]).start();
  facts.addresses = (await recorder.prints(/^pending (.*)\n/m))[1].split(" ");
  await node.kill();
  recorder.child.stdin.end();
  facts.recordedAt = Number((await recorder.prints(/^stored (\d+)\n/m))[1]);
  await recorder.ended;
}
