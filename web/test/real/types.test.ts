// Compiles programs against the built declarations, as an application would.
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { fileURLToPath } from "node:url";
import { assertMarkedErrors, codeBlocks, programs } from "../types/compile.mjs";

const web = fileURLToPath(new URL("../../", import.meta.url));
const read = (path: string): string => readFileSync(join(web, path), "utf8");

function compile(t: TestContext, files: Record<string, string>): void {
  const folder = mkdtempSync(join(tmpdir(), "hyroute-types-"));
  t.after(() => rmSync(folder, { recursive: true }));
  mkdirSync(join(folder, "node_modules"));
  symlinkSync(web, join(folder, "node_modules/hyroute"));
  for (const name of ["@types", "yjs"])
    symlinkSync(join(web, "node_modules", name), join(folder, "node_modules", name));
  assertMarkedErrors({ tsc: join(web, "node_modules/typescript/bin/tsc"), folder, files });
}

/** The doc comments of a source file, as Markdown. */
function docComments(source: string): string {
  const comments = source.match(/\/\*\*\n.*?\*\//gs) ?? [];
  return comments.join("\n").replace(/^ *\* ?/gm, "");
}

test("a wrong payload is a compile error, and a program without a schema compiles", (t) => compile(t, programs()));

test("the examples in doc comments compile", (t) => {
  const examples: Record<string, string> = {};
  const sources = readdirSync(join(web, "src"), { recursive: true, encoding: "utf8" });
  for (const source of sources.filter((name) => name.endsWith(".ts"))) {
    const comments = docComments(read(`src/${source}`));
    assert.doesNotMatch(comments, /@example(?!\n```tsx?\n)/, `${source}: an example must be a ts or tsx code block`);
    Object.assign(examples, codeBlocks(source.replace(/\W/g, "-"), comments));
  }
  assert.ok(Object.keys(examples).length > 0);
  compile(t, examples);
});
