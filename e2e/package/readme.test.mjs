// Runs the READMEs' examples as they are printed, with the same program at both ends. Only the port is changed.
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { freePort, startNode } from "../../web/test/real/message-node.mjs";
import { folder, installTarball, root, run, start } from "./workspace.mjs";

const project = await installTarball("app");

/** Starts a node, and saves the page's greeter in that language as a program that connects to it. */
async function extract(t, readme, language, file) {
  const node = await startNode(await freePort());
  t.after(() => node.stop());
  const blocks = [...readFileSync(join(root, readme), "utf8").matchAll(/^```(\w+)\n(.*?)^```/gms)];
  const example = blocks.find((block) => block[1] === language && block[2].includes(", this is "))?.[2];
  assert.ok(example?.includes("localhost:8080"), `the greeter in ${language} must connect to localhost:8080`);
  writeFileSync(file, example.replaceAll("localhost:8080", `localhost:${node.port}`));
}

async function greetEachOther(t, cwd, command) {
  const alice = start(t, cwd, [...command, "alice", "bob"]);
  const bob = start(t, cwd, [...command, "bob", "alice"]);
  await Promise.all([alice(/hello alice, this is bob/), bob(/hello bob, this is alice/)]);
}

for (const readme of ["README.md", "web/README.md"]) {
  test(`the JavaScript example in ${readme}`, async (t) => {
    await extract(t, readme, "js", join(project, "hello.mjs"));
    await greetEachOther(t, project, [process.execPath, "hello.mjs"]);
  });
}

test("the same example in docs/go.md", async (t) => {
  const module = folder("go");
  await extract(t, "docs/go.md", "go", join(module, "main.go"));
  await run(module, ["go", "mod", "init", "hello"]);
  await run(module, ["go", "mod", "edit", "-replace", `github.com/hyroute/hyroute=${root}`]);
  await run(module, ["go", "mod", "tidy"]);
  await run(module, ["go", "build", "-trimpath", "-ldflags=-w"]);
  await greetEachOther(t, module, [join(module, "hello")]);
});
