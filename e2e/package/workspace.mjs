// A temporary folder outside the checkout, and the programs that the tests run in it.
import { execFile } from "node:child_process";
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { hyroute, Program } from "../../internal/testbed/launcher.mjs";
import { isLong } from "../../internal/testbed/tier.mjs";

export const root = fileURLToPath(new URL("../..", import.meta.url));
export const tools = join(root, "e2e/package/node_modules");

/** What app/exchange.js reports when everything arrived. */
export const exchanged = "reply: hello, bytes: 1,2,3, map: 7, queue: job";

// The space is part of the test.
export const workspace = mkdtempSync(join(tmpdir(), "hyroute package "));
process.on("exit", () => rmSync(workspace, { recursive: true, force: true }));

const environment = { ...process.env, NODE_OPTIONS: "", DENO_NO_UPDATE_CHECK: "1", DO_NOT_TRACK: "1" };
delete environment.NODE_TEST_CONTEXT;

/** Runs a command to its end and returns its standard output. Rejects with all of its output if it fails. */
export async function run(cwd, [program, ...args], env = {}) {
  const options = { cwd, env: { ...environment, ...env }, timeout: 900_000, maxBuffer: 1 << 26 };
  try {
    return (await promisify(execFile)(program, args, options)).stdout.trim();
  } catch (error) {
    throw new Error(`${error.message}\n${error.stdout}`);
  }
}

/** Starts a program that runs until the test ends. The result waits for a pattern in its output, after any `input`. */
export function start(t, cwd, command, env = {}) {
  const program = new Program(command, { cwd, env: { ...environment, ...env }, waitTimeout: 90_000 });
  program.start();
  t.after(() => program.stop());
  return function prints(pattern, input) {
    if (input) program.child.stdin.write(`${input}\n`);
    return program.prints(pattern);
  };
}

export function folder(name) {
  const path = join(workspace, name);
  mkdirSync(path, { recursive: true });
  return path;
}

// What prepare.mjs made for all test files. A file that runs without it packs and installs for itself.
const prepared = process.env.PREPARED_PACKAGE;
/** @type {Promise<string> | undefined} */
let tarballName;

/** Returns the path of the built web package's tarball. */
export async function pack() {
  if (prepared) return join(prepared, "hyroute.tgz");
  tarballName ??= run(join(root, "web"), ["npm", "pack", "--silent", "--pack-destination", workspace]);
  return join(workspace, await tarballName);
}

/**
 * Packs hyroute-server with the built binary, and returns the tarballs' paths.
 * @param {string[]} others Further packages, as GOOS/GOARCH=BINARY.
 */
export async function packServer(others = []) {
  const destination = mkdtempSync(join(workspace, "server-"));
  const binary = isLong ? hyroute : writeLauncher();
  const platform = (await run(root, ["go", "env", "GOOS", "GOARCH"])).replace("\n", "/");
  await run(root, [process.execPath, "web/server/pack.mjs", destination, `${platform}=${binary}`, ...others]);
  const tarballs = readdirSync(destination).filter((name) => name.endsWith(".tgz"));
  return tarballs.map((name) => join(destination, name));
}

/** Writes a script that runs the built binary, which itself takes long to compress. */
function writeLauncher() {
  const path = join(workspace, "launcher");
  writeFileSync(path, `#!/bin/sh\nexec "${hyroute}" "$@"\n`);
  return path;
}

/** Makes a project from app/ and runs `npm install` in it with these arguments. */
export async function install(name, ...args) {
  const project = folder(name);
  cpSync(join(root, "e2e/package/app"), project, { recursive: true });
  writeFileSync(join(project, "package.json"), JSON.stringify({ name: "app", private: true, type: "module" }));
  await run(project, ["npm", "install", "--no-audit", "--no-fund", "--prefer-offline", ...args]);
  return project;
}

/**
 * Makes a project from app/ in which only the tarball is installed.
 * @param {string} name
 */
export async function installTarball(name) {
  if (!prepared) return install(name, "--engine-strict", await pack());
  const project = folder(name);
  cpSync(join(prepared, "app"), project, { recursive: true, verbatimSymlinks: true });
  return project;
}

/**
 * Installs what the lock file of a folder lists, unless that is done.
 * @param {string} path
 */
export async function installLocked(path) {
  const modified = (name) => statSync(join(path, name), { throwIfNoEntry: false })?.mtimeMs ?? 0;
  if (modified("node_modules/.package-lock.json") >= modified("package-lock.json")) return;
  await run(path, ["npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund", "--prefer-offline"]);
}

/**
 * The first code block after a text in docs/frameworks.md. It connects to `url`, as `name` if it has no options.
 * @type {(text: string, url: string, name?: string) => string}
 */
export function recipe(text, url, name) {
  const manual = readFileSync(join(root, "docs/frameworks.md"), "utf8");
  const blocks = [...manual.matchAll(/^```js\n(.*?)^```/gms)];
  const [, code] = blocks.find((block) => block.index + block[0].length > manual.indexOf(text));
  const named = name ? code.replace('connect("/ws")', `connect("/ws", { name: "${name}" })`) : code;
  return named.replace(/"\/ws"|"localhost:8080"/, JSON.stringify(url));
}

/**
 * Writes files, by their paths in a folder.
 * @type {(path: string, files: Record<string, string>) => void}
 */
export function writeFiles(path, files) {
  for (const [name, content] of Object.entries(files)) {
    mkdirSync(dirname(join(path, name)), { recursive: true });
    writeFileSync(join(path, name), content);
  }
}

/** Copies the sources, uncommitted changes included, into a new git repository in which nothing is built. */
export async function freshRepository(name) {
  const repository = folder(name);
  const files = await run(root, ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"]);
  for (const file of files.split("\0")) {
    if (file && existsSync(join(root, file))) cpSync(join(root, file), join(repository, file));
  }
  const git = ["git", "-c", "user.name=test", "-c", "user.email=test@example.org", "-c", "commit.gpgsign=false"];
  for (const args of [["init"], ["add", "."], ["commit", "-qm", "Test"]]) await run(repository, [...git, ...args]);
  return repository;
}

// Install scripts are off, so the binaries stay in the packages that npm picked for this platform.
const binary = (scope, path) => join(tools, scope, readdirSync(join(tools, scope))[0], path);

export const runtimes = {
  "Node.js": [process.execPath],
  Deno: [binary("@deno", "deno"), "run", "--allow-net", "--allow-read"],
  Bun: [binary("@oven", "bin/bun")],
};
