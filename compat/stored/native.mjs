// The stores of two Go programs, and a key file of the command. compat/native_store_test.go opens them.
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { Program } from "../../internal/testbed/launcher.mjs";
import { newFolder } from "./fixture.mjs";

/** Builds native/main.go with a release's packages, and returns its path. */
function compile(build) {
  const folder = newFolder();
  const [overlay, program] = [join(folder, "overlay.json"), join(folder, "native")];
  const source = fileURLToPath(new URL("native/main.go", import.meta.url));
  writeFileSync(overlay, JSON.stringify({ Replace: { [join(build.root, "recorder/main.go")]: source } }));
  const flags = ["-trimpath", "-buildvcs=false", "-ldflags=-w", "-overlay", overlay, "-o", program];
  execFileSync("go", ["build", "-C", build.root, ...flags, "./recorder"], {
    env: { ...process.env, CGO_ENABLED: "0" },
  });
  return program;
}

/** @param {import("./build.mjs").Build} build @param {import("./fixture.mjs").Fixture} fixture */
export async function record(build, { folder, facts }) {
  const node = await build.startNode();
  const listen = [build.command, "listen", "--node", node.url, "--key", join(folder, "key.pem"), "--json"];
  const listener = await new Program(listen).start();
  [facts.keyRuntime] = await listener.prints(/runtime:\/\/localhost\/\w+(?=")/);
  await listener.kill();

  const recorder = await new Program([compile(build), node.url, folder]).start();
  facts.addresses = (await recorder.prints(/^pending (.*)\n/m))[1].split(" ");
  await node.kill();
  recorder.child.stdin.end();
  facts.recordedAt = Number((await recorder.prints(/^stored (\d+)\n/m))[1]);
  await recorder.ended;
}
