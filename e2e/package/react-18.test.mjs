// Runs the manual's examples of the hooks on the oldest React that it names.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { long } from "../../internal/testbed/tier.mjs";
import { folder, root, run } from "./workspace.mjs";

test("the examples of the hooks work with React 18", long, async () => {
  const project = folder("react-18");
  writeFileSync(join(project, "package.json"), "{}");
  await run(project, [
    "npm",
    "install",
    "--no-audit",
    "--no-fund",
    "--prefer-offline",
    "react@18.3.1",
    "react-dom@18.3.1",
  ]);
  const environment = { REACT_MODULES: join(project, "node_modules") };
  const node = [process.execPath, "--import", "./test/typescript.mjs", "--test-name-pattern=the examples in docs"];
  assert.match(await run(join(root, "web"), [...node, "test/real/react.test.mjs"], environment), /React 18\./);
});
