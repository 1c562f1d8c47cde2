// JavaScript escapes IDs as the command does. Go's tests compare the command with Go, and show what a right allows.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { escapeName, escapePattern } from "hyroute";
import { hyroute } from "../../../internal/testbed/launcher.mjs";

const pieces = [..."aé😀/\\\\|:*#=.+>$&?{- \t\u0085\u00a0\u2003\ufeff", "://", "%2F"];

function randomID(seed) {
  const [length, ...bytes] = createHash("sha256").update(String(seed)).digest();
  const chosen = bytes.slice(0, 1 + (length % 4));
  return chosen.map((byte) => pieces[byte % pieces.length]).join("");
}

for (const names of [{}, { separator: "/", singleWord: "+" }, { separator: "+", anyWords: ">" }]) {
  test(`IDs are escaped as by the command, with ${JSON.stringify(names)}`, (t) => {
    const folder = mkdtempSync(join(tmpdir(), "hyroute-escape-"));
    t.after(() => rmSync(folder, { recursive: true }));
    const config = join(folder, "node.yaml");
    writeFileSync(config, JSON.stringify({ names }));
    const ids = Array.from({ length: 2000 }, (_, seed) => randomID(seed));
    const command = (...flags) =>
      execFileSync(hyroute, ["escape", "--config", config, ...flags, "--", ...ids], { encoding: "utf8" });
    assert.deepEqual(command().split("\n"), [...ids.map((id) => escapePattern(id, names)), ""]);
    assert.deepEqual(command("--name").split("\n"), [...ids.map((id) => escapeName(id, names)), ""]);
  });
}

test("an ID that is missing is an error, and no word", () => {
  for (const id of [undefined, null, "", 7]) assert.throws(() => escapePattern(id), TypeError);
});
