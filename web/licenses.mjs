// Collects the licence notices of the third-party code in what is shipped.
import { execFileSync } from "node:child_process";
import { readdirSync, readFileSync, statSync } from "node:fs";
import { basename, dirname, join, posix, relative, resolve, sep } from "node:path";
import { fileURLToPath } from "node:url";

const root = fileURLToPath(new URL("..", import.meta.url));
const licenseName = /^((un)?licen[cs]es?|copying)([-._]|$)/i;
const noticeName = /^(notices?|patents|copyright)([-._]|$)/i;
const sourceName = /\.(go|[cm]?[jt]s|map|sh)$/;
const comment = /(^[ \t]*\/\/.*\r?\n)+|^\/\*[\s\S]*?\*\//gm;
const copyrightLine = /copyright\s+(\(c\)|©|\d{4})|MIT licen[cs]e/i;

/**
 * A folder from which code is shipped. `library` names its Go module or npm package, whose top folder is `top`.
 * `files` are the names of the shipped files in it.
 * @typedef {{ library: string, top: string, folder: string, files: string[] }} Source
 */

/** @type {(top: string, folder: string) => string[]} The notices in a folder. All paths are relative to `top`. */
function noticesIn(top, folder) {
  const isFile = (/** @type {string} */ path) => statSync(join(top, path)).isFile();
  const list = (/** @type {string} */ path) => readdirSync(join(top, path)).map((name) => posix.join(path, name));
  return list(folder)
    .filter((path) => [licenseName, noticeName].some((name) => name.test(posix.basename(path))))
    .flatMap((path) => (isFile(path) ? path : list(path).filter(isFile)))
    .filter((path) => !sourceName.test(path));
}

/** @type {(top: string) => boolean} */
const hasLicense = (top) => noticesIn(top, ".").some((path) => licenseName.test(path.split("/")[0] ?? ""));

/** @type {(source: Source) => string[]} The notices in the source's folder and in each folder above it. */
function noticesFor({ top, folder }) {
  const steps = [".", ...relative(top, folder).split(sep)];
  return steps.flatMap((_, i) => noticesIn(top, posix.join(...steps.slice(0, i + 1))));
}

/**
 * Returns the copyright comments of a file. Code that a library took from elsewhere often has no other notice.
 * @type {(file: string) => string[]}
 */
function copyrightComments(file) {
  const comments = readFileSync(file, "utf8").match(comment) ?? [];
  return comments.filter((text) => copyrightLine.test(text));
}

/** @type {(sources: Source[]) => string} Each notice that applies, under the names of its library and file. */
function formatNotices(sources) {
  /** @type {Map<string, string>} */
  const notices = new Map();
  for (const source of sources) {
    const { library, top, folder, files } = source;
    /** @type {(title: string, text: string) => string} */
    const format = (title, text) => `==== ${library}: ${title} ====\n\n${text.trimEnd()}\n\n`;
    for (const path of noticesFor(source)) {
      notices.set(library + path, format(path, readFileSync(join(top, path), "utf8")));
    }
    for (const text of files.flatMap((name) => copyrightComments(join(folder, name)))) {
      const wording = text.replace(/\P{L}/gu, ""); // most headers of a library differ only in their years
      notices.set(library + wording, format("source comment", text));
    }
  }
  return [...notices.values()].sort().join("");
}

/** @type {(source: Source) => void} */
function requireLicense({ library, top }) {
  if (!hasLicense(top)) throw new Error(`${library} cannot be shipped: it has no LICENSE or COPYING file in ${top}`);
}

/**
 * @typedef {{ Path: string, Version: string, Dir: string, Main?: boolean }} GoModule
 * @typedef {{ Dir: string, GoFiles: string[], SFiles?: string[], Module?: GoModule }} GoPackage
 */

/** @type {(linked: GoPackage) => { folder: string, files: string[] }} A package's Go and assembly files. */
const filesOf = ({ Dir, GoFiles, SFiles = [] }) => ({ folder: Dir, files: [...GoFiles, ...SFiles] });

/** @type {(args: string[], cwd: string, env?: Record<string, string | undefined>) => string} */
const go = (args, cwd, env) => execFileSync("go", args, { cwd, env: { ...process.env, ...env }, encoding: "utf8" });

/** @type {(packages: GoPackage[], cwd: string) => Source[]} The sources for packages of Go's standard library. */
function standardSources(packages, cwd) {
  const { GOROOT, GOVERSION } = JSON.parse(go(["env", "-json", "GOROOT", "GOVERSION"], cwd));
  const library = `Go ${GOVERSION}`;
  const sources = packages.map((linked) => ({ library, top: GOROOT, ...filesOf(linked) }));
  if (hasLicense(GOROOT)) return sources;
  // Some distributions move Go's licence out of GOROOT. The Go project's modules have the same one.
  const { Dir } = JSON.parse(go(["mod", "download", "-json", "golang.org/x/sys"], root));
  return [...sources, { library, top: Dir, folder: Dir, files: [] }];
}

/**
 * Returns the notices of Go and of the modules that a program's release build links.
 * @param {string} program The main package.
 * @param {string} platform GOOS/GOARCH.
 * @param {string} cwd A folder of the program's module.
 */
export function goNotices(program, platform, cwd = root) {
  const [GOOS, GOARCH] = platform.split("/");
  const args = ["list", "-deps", "-tags=release", "-buildvcs=false", "-json=Dir,GoFiles,SFiles,Module", program];
  const objects = go(args, cwd, { GOOS, GOARCH, CGO_ENABLED: "0" }).split(/^(?=\{)/m);
  /** @type {GoPackage[]} */
  const packages = objects.map((text) => JSON.parse(text));
  const standard = packages.filter(({ Module }) => !Module);
  const sources = packages.flatMap((linked) => {
    const { Module } = linked;
    if (!Module || Module.Main) return [];
    return { library: `${Module.Path} ${Module.Version}`, top: Module.Dir, ...filesOf(linked) };
  });
  sources.forEach(requireLicense);
  return formatNotices([...standardSources(standard, cwd), ...sources]);
}

/**
 * Returns the notices of the npm packages in a bundle.
 * @param {string[]} inputs The bundled files, as in esbuild's metafile.
 * @param {string} cwd The folder that they are relative to.
 */
export function npmNotices(inputs, cwd) {
  const sources = [...new Set(inputs)].flatMap((path) => {
    const match = /^.*node_modules\/(@[^/]+\/)?[^/]+/.exec(path);
    if (!match) return [];
    const top = resolve(cwd, match[0]);
    const { name, version } = JSON.parse(readFileSync(join(top, "package.json"), "utf8"));
    return { library: `${name} ${version}`, top, folder: resolve(cwd, dirname(path)), files: [basename(path)] };
  });
  sources.forEach(requireLicense);
  return formatNotices(sources);
}

/** @type {(platform: string) => string} The notices of the command for GOOS/GOARCH, which embeds web/dist. */
export function commandNotices(platform) {
  const all = goNotices("./cmd/hyroute", platform) + readFileSync(join(root, "web/dist/THIRD-PARTY-LICENSES"), "utf8");
  return [...new Set(all.split(/^(?===== )/m))].join("");
}
