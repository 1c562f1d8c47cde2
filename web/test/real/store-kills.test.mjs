// A backend with a file store is killed under load. `make kills` runs more seeds.
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { Program } from "../../../internal/testbed/launcher.mjs";
import { sharedNode } from "./clients.mjs";
import { playKills } from "./store-kills.mjs";

const node = sharedNode();
const script = fileURLToPath(new URL("store-kills-child.mjs", import.meta.url));

test("kills of a backend with a file store lose nothing, and repeat only the interrupted message", async (t) => {
  const scratch = mkdtempSync(join(tmpdir(), "hyroute-kills-"));
  const options = { url: node.url, directory: join(scratch, "store"), logFile: join(scratch, "log"), run: 0 };
  let program;
  t.after(async () => {
    await program.kill();
    if (program.output) t.diagnostic(`the backend's last run printed: ${program.output}`);
    rmSync(scratch, { recursive: true });
  });
  const backend = {
    address: "hyperty://localhost/backend",
    repeats: true,
    connect: (options) => node.join(t, options),
    start() {
      options.run++;
      program = new Program([process.execPath, script, JSON.stringify(options)]);
      return program.start();
    },
    async kill() {
      await program.kill();
      assert.equal(program.child.signalCode, "SIGKILL", "the backend ended by itself");
    },
    async log() {
      const lines = readFileSync(options.logFile, "utf8").split("\n");
      return lines.filter((line) => line.endsWith("}")).map((line) => JSON.parse(line));
    },
  };
  await backend.start();
  await playKills(t, backend);
});
