// What a guide's programs run on: a node, a project in which the package is installed, and routers to the node.
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { freePort, Node, Program } from "../../internal/testbed/launcher.mjs";
import { startRouter } from "../../internal/testbed/router.mjs";
import { examples } from "../../web/test/real/doc-examples.mjs";

/** @typedef {Awaited<ReturnType<typeof startRouter>>} Router */

/** The built tree whose product and pages are tested: this checkout, or the folder that RELEASE names. */
export const root = resolve(process.env.RELEASE || fileURLToPath(new URL("../..", import.meta.url)));

/** The tree whose pages have the programs. PAGES names an earlier release, whose programs must work with this build. */
const pages = resolve(process.env.PAGES || root);

/** Limits a wait that only guards against a hang, in milliseconds. */
export const hangTimeout = 60_000;

const entry = createRequire(join(root, "web/package.json")).resolve("hyroute");
const library = await import(pathToFileURL(entry).href);
const module = await library.load();

// Even a backend beside its node has messages on their way when it closes. This delay makes sure that it has some.
const programDelay = 10;

export class Stage {
  /** @type {Node} */
  node;
  /** @type {Program[]} */
  #programs = [];
  /** @type {import("hyroute").Runtime[]} */
  #runtimes = [];
  #t;
  #nodePort = 0;
  #programPort = 0;

  /** @param {import("node:test").TestContext} t */
  constructor(t) {
    this.#t = t;
    this.folder = mkdtempSync(join(tmpdir(), "hyroute-guide-"));
    mkdirSync(join(this.folder, "node_modules"));
    symlinkSync(join(root, "web"), join(this.folder, "node_modules/hyroute"));
    symlinkSync(join(root, "web/node_modules/yjs"), join(this.folder, "node_modules/yjs"));
    t.after(() => this.#close());
  }

  /** Chooses the ports, which `block` needs. @param {number} delay Of the programs' link, in each direction. */
  async open(delay = programDelay) {
    this.#nodePort = await freePort();
    const router = await this.router({ delay });
    this.#programPort = portOf(router);
    return this;
  }

  /**
   * The first code block of one or several pages that contains a text, with only the node's port changed.
   * @param {string | string[]} page @param {string} language @param {string} text
   * @returns {string}
   */
  block(page, language, text) {
    const files = [page].flat().map((name) => pathToFileURL(join(pages, name)));
    const blocks = files.flatMap((file) => examples(file, language, this.#programPort));
    const found = blocks.find((block) => block.includes(text));
    assert.ok(found, `${page} has no block of ${language} with "${text}"`);
    return found;
  }

  /** Writes a file into the project, and returns its path. @param {string} name @param {string} text */
  write(name, text) {
    const path = join(this.folder, name);
    writeFileSync(path, text);
    return path;
  }

  /** @param {string[]} flags @param {Record<string, string>} env */
  async startNode(flags = [], env = {}) {
    const options = { ...this.#options(env), program: join(root, "bin/hyroute") };
    this.node = new Node(["--no-web", "--listen", `127.0.0.1:${this.#nodePort}`, ...flags], options);
    await this.node.start();
  }

  /** Starts a program in the project. @param {string[]} command @param {Record<string, string>} env */
  start(command, env = {}) {
    const program = new Program(command, this.#options(env));
    this.adopt(program);
    return program.start();
  }

  /** Ends a program before the project is deleted. @param {Program} program */
  adopt(program) {
    this.#programs.push(program);
  }

  /** Starts a router to the node. @param {{ delay: number, rate?: number }} shape Of each direction. */
  async router(shape) {
    const router = await startRouter(this.#t, this.#nodePort);
    Object.assign(router.uplink, shape);
    Object.assign(router.downlink, shape);
    return router;
  }

  /** Connects a runtime in this process. @param {Router} router @returns {Promise<import("hyroute").Runtime>} */
  async connect(router) {
    const me = await library.connect(`localhost:${portOf(router)}`, { module });
    this.#runtimes.push(me);
    return me;
  }

  /** @param {Record<string, string>} env */
  #options(env) {
    return { cwd: this.folder, env: { ...process.env, ...env }, waitTimeout: hangTimeout };
  }

  async #close() {
    await Promise.all([...this.#programs, this.node].map((program) => program?.kill()));
    await Promise.all(this.#runtimes.map((me) => me.close()));
    rmSync(this.folder, { recursive: true });
  }
}

/** @param {Router} router */
function portOf(router) {
  return Number(router.address.split(":")[1]);
}
