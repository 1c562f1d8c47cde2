import assert from "node:assert/strict";
import { mkdirSync, readFileSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { freePort, startNode } from "../../web/test/real/message-node.mjs";
import { assertMarkedErrors, codeBlocks, programs } from "../../web/test/types/compile.mjs";
import { assertClientNotices } from "./licenses.mjs";
import { exchanged, installTarball, pack, root, run, runtimes, tools } from "./workspace.mjs";

const tarball = await pack();
const project = await installTarball("app");
const node = await startNode(await freePort());
after(() => node.stop());

for (const [name, command] of Object.entries(runtimes)) {
  test(`${name} exchanges messages and then exits`, async () => {
    assert.equal(await run(project, [...command, "cli.js", node.url]), exchanged);
  });
}

const compilers = { 5: join(tools, "typescript5/bin/tsc"), 7: join(root, "web/node_modules/typescript/bin/tsc") };
const nodeTypes = ["--types", "node", "--typeRoots", join(root, "web/node_modules/@types")];
const settings = {
  "without the DOM library": ["--lib", "es2022", "--module", "nodenext", ...nodeTypes],
  "without Node's types": ["--lib", "es2022,dom", "--module", "esnext", "--moduleResolution", "bundler"],
};
for (const [version, tsc] of Object.entries(compilers)) {
  for (const [name, flags] of Object.entries(settings)) {
    test(`the types compile in TypeScript ${version} ${name}`, async () => {
      const command = [process.execPath, tsc, "--noEmit", "--strict", "--target", "es2022", ...flags, "types.ts"];
      assert.equal(await run(project, command), "");
    });
  }
}

/** Makes a folder in the project, from which zod and React's types can be imported too. */
function withLibraries(name) {
  const modules = join(project, name, "node_modules");
  mkdirSync(modules, { recursive: true });
  symlinkSync(join(tools, "zod"), join(modules, "zod"));
  for (const library of ["@types", "yjs"]) symlinkSync(join(root, "web/node_modules", library), join(modules, library));
  return join(project, name);
}

// web/test/real/types.test.ts has the same programs for TypeScript 7.
test("typed messages work in TypeScript 5 as the manual says", async () => {
  const page = readFileSync(join(root, "docs/typescript.md"), "utf8");
  const examples = codeBlocks("manual", page.replaceAll("localhost:8080", `localhost:${node.port}`));
  const folder = withLibraries("typed");
  const options = { noEmit: false, outDir: "out" };
  assertMarkedErrors({ tsc: compilers[5], folder, files: { ...programs(), ...examples }, options });
  assert.equal(await run(folder, [process.execPath, "out/validated.js"]), "6\nrefused");
});

test("the package has its licence notices", () => assertClientNotices(project));

test("publint finds nothing", async () => {
  assert.match(await run(project, [join(tools, ".bin/publint"), "run", "--strict", tarball]), /All good/);
});

test("attw finds nothing for ESM", () => run(project, [join(tools, ".bin/attw"), "--profile", "esm-only", tarball]));
