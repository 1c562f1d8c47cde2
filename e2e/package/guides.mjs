// Makes a project outside the checkout from the code blocks of pages under docs/.
import { cpSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { freePort, hyroute, Node } from "../../internal/testbed/launcher.mjs";
import { folder, pack, root, run } from "./workspace.mjs";

/** A code block is a file if its first line is a comment with the file's name. */
const fileBlock = /^```\w+\n(?:\/\/|#) ([\w./-]+\.\w+)\n(.*?)^```/gms;

export const secret = { JWT_SECRET: "a secret that only the tests of the guides use" };
Object.assign(process.env, secret); // for nodes, and for the examples that a test imports

/**
 * Installs the tarball and other packages in a new project.
 * @param {string} name
 * @param {string[]} packages
 */
export async function projectWith(name, packages) {
  const project = folder(name);
  writeFileSync(join(project, "package.json"), JSON.stringify({ private: true, type: "module" }));
  await run(project, ["npm", "install", "--no-audit", "--no-fund", "--prefer-offline", await pack(), ...packages]);
  cpSync(hyroute, join(project, "hyroute"));
  return project;
}

/**
 * Writes the files of some pages into a project. Only the ports are changed.
 * @param {string} project
 * @param {string[]} pages
 * @param {Record<number, number>} ports
 */
export function writeExamples(project, pages, ports = {}) {
  for (const page of pages) {
    for (const [, name, code] of readFileSync(join(root, "docs", page), "utf8").matchAll(fileBlock)) {
      const path = join(project, name);
      const text = code.replace(/localhost:(\d+)/g, (_, port) => `localhost:${ports[port] ?? port}`);
      mkdirSync(dirname(path), { recursive: true });
      writeFileSync(path, text);
    }
  }
}

/**
 * Writes the files of some pages and the manual's sign.mjs, and runs a durable node for them until the test ends.
 * @param {import("node:test").TestContext} t
 * @param {string} project
 * @param {string[]} pages
 * @param {string[]} flags
 */
export async function follow(t, project, pages, flags = []) {
  const port = await freePort();
  const otherPort = await freePort();
  writeExamples(project, ["access.md", ...pages], { 8080: port, 1234: otherPort });
  const options = { cwd: project, program: join(project, "hyroute") };
  const node = await new Node(["--listen", `127.0.0.1:${port}`, "--data", `data-${port}`, ...flags], options).start();
  t.after(() => node.stop());
  return { node, url: `localhost:${port}`, otherPort };
}

/**
 * Runs a page's command that begins with `hyroute token` and names this user, and returns the token.
 * @param {string} project
 * @param {string} page
 * @param {string} user
 */
export function tokenOfPage(project, page, user) {
  const text = readFileSync(join(root, "docs", page), "utf8");
  const [command] = new RegExp(`hyroute token --config node.yaml --user ${user} [^\`\n]*`).exec(text);
  return run(project, ["sh", "-c", `./${command}`], secret);
}
