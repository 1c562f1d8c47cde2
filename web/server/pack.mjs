// Packs hyroute-server and a package for each binary: node pack.mjs FOLDER GOOS/GOARCH=BINARY...
import { execFileSync } from "node:child_process";
import { chmodSync, cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { commandNotices } from "../licenses.mjs";

const here = fileURLToPath(new URL(".", import.meta.url));
const manifest = JSON.parse(readFileSync(join(here, "package.json"), "utf8"));
const { version, engines, license } = JSON.parse(readFileSync(join(here, "../package.json"), "utf8"));

/** @type {Record<string, string>} Node.js's names, where they differ from Go's. */
const nodeNames = { windows: "win32", amd64: "x64", 386: "ia32", ppc64le: "ppc64" };

/**
 * @param {string} destination
 * @param {object} fields The content of package.json.
 * @param {(folder: string) => void} addFiles
 */
function pack(destination, fields, addFiles) {
  mkdirSync(destination, { recursive: true });
  const folder = mkdtempSync(join(tmpdir(), "hyroute-pack-"));
  try {
    writeFileSync(join(folder, "package.json"), `${JSON.stringify(fields, null, 2)}\n`);
    cpSync(join(here, "../../LICENSE"), join(folder, "LICENSE"));
    addFiles(folder);
    const env = { ...process.env, npm_config_pack_destination: resolve(destination) };
    const shell = process.platform === "win32"; // there npm is a batch file
    execFileSync("npm", ["pack", "--loglevel=error"], { cwd: folder, env, shell, stdio: "inherit" });
  } finally {
    rmSync(folder, { recursive: true });
  }
}

/**
 * @param {string} destination
 * @param {string} argument
 * @param {boolean} isOnlyBinary
 * @returns {string} The package's name.
 */
function packBinary(destination, argument, isOnlyBinary) {
  const [, goos, goarch, binary] = /^(\w+)\/(\w+)=(.+)$/.exec(argument) ?? [];
  if (!goos || !goarch || !binary) throw new Error(`expected GOOS/GOARCH=BINARY, got ${argument}`);
  const os = nodeNames[goos] ?? goos;
  const cpu = nodeNames[goarch] ?? goarch;
  const name = `${manifest.name}-${os}-${cpu}`;
  const description = `The binary of ${manifest.name} for ${os} on ${cpu}.`;
  // These fields choose among several binaries. For a single one, they would only fail `npm ci` on other platforms.
  const platform = isOnlyBinary ? {} : { os: [os], cpu: [cpu] };
  pack(destination, { name, version, description, license, ...platform, preferUnplugged: true }, (folder) => {
    const copy = join(folder, os === "win32" ? "hyroute.exe" : "hyroute");
    cpSync(binary, copy, { dereference: true });
    chmodSync(copy, 0o755);
    writeFileSync(join(folder, "THIRD-PARTY-LICENSES"), commandNotices(`${goos}/${goarch}`));
  });
  return name;
}

/**
 * @param {string} destination
 * @param {string[]} binaryPackages
 */
function packServer(destination, binaryPackages) {
  const optionalDependencies = Object.fromEntries(binaryPackages.map((name) => [name, version]));
  pack(destination, { ...manifest, private: undefined, version, engines, optionalDependencies }, (folder) => {
    for (const name of ["dist", "README.md"]) cpSync(join(here, name), join(folder, name), { recursive: true });
  });
}

const [destination, ...binaries] = process.argv.slice(2);
if (!destination) throw new Error("usage: node pack.mjs FOLDER GOOS/GOARCH=BINARY...");
const names = binaries.map((argument) => packBinary(destination, argument, binaries.length === 1));
packServer(destination, names);
// npm takes each dependency that it was not given as a file from the registry, and pnpm all. A stranger may own those
// names there, so this copy names none, and finds the binary that is installed beside it.
packServer(join(destination, "no-registry"), []);
