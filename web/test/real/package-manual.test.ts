// Someone who has only the tarball can open whatever it points to.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { posix } from "node:path";
import { test } from "node:test";

const web = new URL("../../", import.meta.url);
const read = (path: string): string => readFileSync(new URL(path, web), "utf8");
const [packed] = JSON.parse(execFileSync("npm", ["pack", "--dry-run", "--json"], { cwd: web, encoding: "utf8" }));
const files: string[] = packed.files.map(({ path }: { path: string }) => path);
const link = /\[[^\]]*\]\(([^\s)#:]+)(?:#[^\s)]*)?\)/g;

function brokenLinks(file: string, text: string): string[] {
  const targets = [...text.matchAll(link)].map(([, target]) => posix.join(posix.dirname(file), target!));
  return targets.filter((target) => !files.includes(target)).map((target) => `${file}: ${target}`);
}

test("each file that the package loads when it is needed is in it", () => {
  const code = files
    .filter((name) => name.endsWith(".js"))
    .map(read)
    .join("\n");
  const loaded = [...code.matchAll(/"\.\/([\w-]+\.js)"/g)].map(([, name]) => `dist/${name!}`);
  assert.ok(loaded.length > 1);
  const documented = ["dist/hyroute.js", "dist/stay.js", "dist/hyroute.wasm"];
  assert.deepEqual(
    [...loaded, ...documented].filter((name) => !files.includes(name)),
    [],
  );
});

test("a doc comment names a page only as a link to the packed manual", () => {
  const problems: string[] = [];
  for (const file of files.filter((name) => name.endsWith(".d.ts"))) {
    const comments = (read(file).match(/\/\*\*.*?\*\//gs) ?? []).join("\n");
    const unlinked = comments.replace(link, "").match(/\S+\.(md|go)\b/g) ?? [];
    problems.push(...brokenLinks(file, comments), ...unlinked.map((name) => `${file}: ${name}`));
  }
  assert.deepEqual(problems, []);
  assert.match(read("dist/types/runtime.d.ts"), /\]\(\.\.\/manual\/docs\/rooms\.md\)/);
});

test("the packed manual links only to packed files", () => {
  const pages = files.filter((name) => name.endsWith(".md"));
  const withoutCode = (page: string): string => read(page).replace(/(`+).*?(?<!`)\1(?!`)/gs, "");
  const broken = pages.flatMap((page) => brokenLinks(page, withoutCode(page)));
  assert.deepEqual(broken, []);
});

test("the README says where the manual is", () => {
  const readme = read("README.md");
  const folder = /`node_modules\/hyroute\/(\S+)`/.exec(readme.slice(readme.indexOf("## More")))![1]!;
  const pages = [...readme.matchAll(/`(\w+\.md)`/g)].map(([, name]) => folder + name);
  const missing = pages.filter((page) => !files.includes(page));
  assert.ok(pages.length > 0);
  assert.deepEqual(missing, []);
});
