// The releases, and the programs of a built tree.
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { freeAddress, Node } from "../../internal/testbed/launcher.mjs";
import { newFolder } from "./fixture.mjs";

const checkout = fileURLToPath(new URL("../..", import.meta.url));
const names = readFileSync(join(checkout, "compat/releases"), "utf8").match(/^\S+/gm);

/** A release in compat/releases. */
export class Version {
  /** @param {string} name */
  constructor(name) {
    if (!names.includes(name)) throw new Error(`${name} is not in compat/releases, which has ${names.join(", ")}`);
    this.name = name;
  }

  /** @param {string} release */
  isAtLeast(release) {
    return names.indexOf(this.name) >= names.indexOf(release);
  }

  /** Builds the release from git history, unless that was done before. Only the recorder may call this. */
  build() {
    const options = { encoding: "utf8", stdio: ["ignore", "pipe", "inherit"] };
    return new Build(execFileSync(join(checkout, "compat/release"), [this.name], options).trim());
  }
}

export const versions = names.map((name) => new Version(name));

/** A source tree after `make build`. */
export class Build {
  #module;

  /** @param {string} root */
  constructor(root) {
    this.root = root;
    this.dist = join(root, "web/dist");
    this.command = join(root, "bin/hyroute");
  }

  /** Imports an entry point of the package, such as "." or "./node". @param {string} entry */
  import(entry) {
    const files = JSON.parse(readFileSync(join(this.root, "web/package.json"), "utf8")).exports[entry];
    return import(pathToFileURL(join(this.root, "web", files.node ?? files.default)).href);
  }

  /**
   * Connects a runtime, and waits until others can reach it.
   * @param {string} url @param {import("hyroute").ConnectOptions} [options]
   * @returns {Promise<import("hyroute").Runtime>}
   */
  async connect(url, options) {
    const { connect, load } = await this.import(".");
    this.#module ??= load();
    const me = await connect(url, { module: await this.#module, readyTimeout: 120_000, warning() {}, ...options });
    await me.ready;
    return me;
  }

  /** Prepares a node, which keeps its address through restarts. @param {string[]} flags @param {object} [config] */
  async node(flags = [], config) {
    const own = ["--no-web", "--listen", await freeAddress(), ...(config ? ["--config", configFile(config)] : [])];
    return new Node([...own, ...flags], { program: this.command });
  }

  /** @param {string[]} flags @param {object} [config] */
  async startNode(flags, config) {
    return (await this.node(flags, config)).start();
  }
}

export const current = new Build(checkout);

/** Writes a node's configuration, and returns its path. @param {object} config */
export function configFile(config) {
  const path = join(newFolder(), "node.yaml");
  writeFileSync(path, JSON.stringify(config));
  return path;
}
