import { execFile } from "node:child_process";
import { join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";
import { greeter } from "./readme.mjs";
import { root } from "./stage.mjs";
import { putToWork } from "./story.mjs";

test("the README's program in Go, from docs/go.md", (t) =>
  putToWork(t, async (stage) => {
    const source = stage.write("main.go", stage.block("docs/go.md", "go", "me.Drain()"));
    const binary = join(stage.folder, "hello");
    await promisify(execFile)("go", ["build", "-o", binary, source], { cwd: root });
    return greeter(stage, [binary]);
  }));
