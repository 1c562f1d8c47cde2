import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

const testdata = new URL("testdata/", import.meta.url);
const compilerOptions = {
  strict: true,
  noEmit: true,
  skipLibCheck: true,
  target: "es2022",
  module: "preserve",
  jsx: "react-jsx",
  types: [],
};

/**
 * The programs in testdata, by file name.
 * @returns {Record<string, string>}
 */
export function programs() {
  return Object.fromEntries(readdirSync(testdata).map((name) => [name, readFileSync(new URL(name, testdata), "utf8")]));
}

/**
 * The TypeScript code blocks of a Markdown text, by file name. A first line such as `// app.ts` names the file.
 * @param {string} label
 * @param {string} text
 * @returns {Record<string, string>}
 */
export function codeBlocks(label, text) {
  const files = [...text.matchAll(/^```(tsx?)\n(.*?)^```/gms)].map(([, extension, code], index) => {
    const name = /^\/\/ (\w+\.tsx?)\n/.exec(code)?.[1] ?? `${label}-${index + 1}.${extension}`;
    return [name, code];
  });
  return Object.fromEntries(files);
}

/**
 * Writes the files to `folder` and compiles them. The errors must be exactly those that their lines are marked with.
 * @param {{ tsc: string, folder: string, files: Record<string, string>, options?: object }} project
 */
export function assertMarkedErrors({ tsc, folder, files, options }) {
  const expected = [];
  for (const [name, code] of Object.entries(files)) {
    writeFileSync(join(folder, name), code);
    for (const [index, line] of code.split("\n").entries()) {
      const mark = /\/\/ (TS\d+)\b/.exec(line);
      if (mark) expected.push(`${name}:${index + 1} ${mark[1]}`);
    }
  }
  const config = { compilerOptions: { ...compilerOptions, ...options }, files: Object.keys(files) };
  writeFileSync(join(folder, "tsconfig.json"), JSON.stringify(config));

  const result = spawnSync(process.execPath, [tsc, "--pretty", "false"], { cwd: folder, encoding: "utf8" });
  const output = result.stdout + result.stderr;
  const errors = [...output.matchAll(/^(?:(.+)\((\d+),\d+\): )?error (TS\d+)/gm)];
  const found = errors.map(([, name, line, code]) => `${name}:${line} ${code}`);
  const missing = expected.filter((error) => !found.includes(error));
  const unexpected = errors.filter((_, index) => !expected.includes(found[index])).map(({ index }) => index);
  const report = unexpected.map((start) => output.slice(start).split(/\n(?! )/)[0]);
  assert.deepEqual({ missing, unexpected: report }, { missing: [], unexpected: [] });
  assert.equal(result.status === 0, expected.length === 0, output);
}
