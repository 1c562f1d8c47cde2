import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { type TestContext, test } from "node:test";
import { goNotices, npmNotices } from "../../licenses.mjs";

function folderWith(t: TestContext, files: Record<string, string>): string {
  const folder = mkdtempSync(join(tmpdir(), "hyroute licenses "));
  t.after(() => rmSync(folder, { recursive: true }));
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    writeFileSync(join(folder, path), content);
  }
  return folder;
}

const goLicense = /^==== Go go1.*: LICENSE ====\n\nCopyright .* The Go Authors/m;
const program = {
  "go.mod": `module app
    go 1.26
    require example.org/a v1.0.0
    require example.org/bare v1.0.0
    replace example.org/a => ./a
    replace example.org/bare => ./bare`,
  "main.go": 'package main; import _ "example.org/a/copied/linked"',
  "main_windows.go": 'package main; import _ "example.org/bare"',
  "a/go.mod": "module example.org/a",
  "a/LICENSE.md": "licence",
  "a/LICENSES/MIT.txt": "in a folder",
  "a/NOTICE": "notice",
  "a/PATENTS": "patents",
  "a/copied/COPYING": "nested",
  "a/copied/linked/license.go": "// Copyright 2020 Example Project\n\npackage linked",
  "a/copied/linked/more.go": "// Copyright 2021 Example Project\n\npackage linked\n\n/* Copyright (c) Other Project */",
  "a/unlinked/LICENSE": "unlinked",
  "bare/go.mod": "module example.org/bare",
  "bare/NOTICE": "no licence",
  "bare/license.go": "package bare",
};

test("a Go program has the notices of Go and of its linked packages", (t) => {
  const notices = goNotices(".", "linux/amd64", folderWith(t, program));
  assert.match(notices, goLicense);
  assert.match(notices, /Vita Nuova/, "the notice in the runtime's assembly is missing");
  const texts = notices.match(/(?<=^==== example.org\/a v1.0.0: .* ====\n\n).*/gm);
  const comments = ["/* Copyright (c) Other Project */", "// Copyright 2021 Example Project"];
  assert.deepEqual(texts, ["licence", "in a folder", "notice", "patents", "nested", ...comments]);
});

test("a module without a licence fails on the platform that links it", (t) => {
  const folder = folderWith(t, program);
  assert.throws(() => goNotices(".", "windows/amd64", folder), /example.org\/bare v1.0.0 .* has no LICENSE/);
});

test("Go's licence is found even if GOROOT lacks it", (t) => {
  const installed = execFileSync("go", ["env", "GOROOT"], { encoding: "utf8" }).trim();
  const stripped = folderWith(t, {});
  for (const name of ["src", "pkg", "go.env"]) symlinkSync(join(installed, name), join(stripped, name));
  const environment = process.env;
  process.env = { ...environment, GOROOT: stripped };
  t.after(() => {
    process.env = environment;
  });
  assert.match(goNotices(".", "linux/amd64", folderWith(t, program)), goLicense);
});

test("each bundled npm package needs a licence, which appears once", (t) => {
  const inner = "node_modules/bare/node_modules/@scope/inner";
  const folder = folderWith(t, {
    "node_modules/bare/package.json": '{ "name": "bare", "version": "1.0.0" }',
    [`${inner}/package.json`]: '{ "name": "@scope/inner", "version": "2.0.0" }',
    [`${inner}/license`]: "text",
    [`${inner}/a.js`]: "",
    [`${inner}/b.js`]: "",
  });
  const notices = npmNotices(["src/own.ts", `${inner}/a.js`, `${inner}/b.js`], folder);
  assert.equal(notices, "==== @scope/inner 2.0.0: license ====\n\ntext\n\n");
  assert.throws(() => npmNotices(["node_modules/bare/a.js"], folder), /bare 1.0.0 .* has no LICENSE/);
});
