// The API and the command of hyroute-server. e2e/package tests its installation.
import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, readdirSync, readlinkSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as delay } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { hyroute, Program } from "../../../internal/testbed/launcher.mjs";
import { needsLinux } from "../../../internal/testbed/tier.mjs";
import { until } from "../../../internal/testbed/until.mjs";
import { connect } from "../../dist/hyroute.js";
import { startNode } from "../../server/dist/index.js";

process.env.HYROUTE = hyroute;
const api = new URL("../../server/dist/index.js", import.meta.url);
const command = fileURLToPath(new URL("command.js", api));

/** @param {import("node:test").TestContext} t */
function temporaryFolder(t) {
  const path = mkdtempSync(join(tmpdir(), "start node "));
  t.after(() => rmSync(path, { recursive: true, force: true }));
  return path;
}

/** @type {(url: string, token?: string) => Promise<number>} */
async function status(url, token = "") {
  const response = await fetch(url, { headers: { authorization: `Bearer ${token}`, connection: "close" } });
  await response.arrayBuffer();
  return response.status;
}

test("a node is ready at once, and returns on the same ports", async (t) => {
  const node = await startNode({ flags: ["--metrics", "127.0.0.1:0"] });
  t.after(node.stop);
  const urls = [`${node.httpUrl}/readyz`, `http://127.0.0.1:${node.ports.metrics}/metrics`];
  for (const end of [node.kill, node.stop]) {
    for (const url of urls) assert.equal(await status(url), 200);
    await end();
    for (const url of urls) await assert.rejects(status(url));
    await node.restart();
  }
  await Promise.all([node.kill(), node.restart(), node.restart()]);
  for (const url of urls) assert.equal(await status(url), 200);
});

test("the node accepts the tokens of its configuration", async (t) => {
  const secret = `\${SECRET}`;
  const env = { SECRET: "s".repeat(64) };
  const odd = { secret: '"#: \\ é\t😀'.repeat(8) };
  for (const jwt of [{}, odd, { secret: [secret], algorithm: "HS512", audience: "app", issuer: "https://a.example" }]) {
    const node = await startNode({ config: { api: true, auth: { jwt } }, env });
    t.after(node.stop);
    const claims = { sub: "alice", rights: [{ pattern: "#", browse: true, manage: true }] };
    assert.equal(await status(`${node.httpUrl}/api/v1/rooms`, node.token(claims)), 200);
    assert.equal(await status(`${node.httpUrl}/api/v1/rooms`, node.token({ ...claims, exp: 1 })), 401);
  }
});

test("the node accepts the tokens of its configuration file, also once that has changed", async (t) => {
  const file = join(temporaryFolder(t), "node.yaml");
  const write = (jwt) => writeFileSync(file, `api: true\nauth:\n  jwt:\n    ${jwt.join("\n    ")}\n`);
  const claims = { sub: "alice", rights: [{ pattern: "#", browse: true }] };
  for (const options of [{ config: file }, { flags: [`--config=${file}`] }]) {
    write([`secret: \${SECRET} # a comment`]);
    const node = await startNode({ ...options, env: { SECRET: "s".repeat(64) } });
    t.after(node.stop);
    assert.equal(await status(`${node.httpUrl}/api/v1/rooms`, node.token(claims)), 200);
    write([`secret: ['${"t".repeat(64)}']`, "algorithm: HS512", "audience: app", "issuer: https://a.example"]);
    await node.restart();
    assert.equal(await status(`${node.httpUrl}/api/v1/rooms`, node.token(claims)), 200);
  }
});

test("a test may mock the date and queueMicrotask", async (t) => {
  const node = await startNode({ config: { auth: { jwt: {} } } });
  t.after(node.stop);
  const microtasks = t.mock.method(globalThis, "queueMicrotask");
  for (const now of [0, Date.UTC(2100, 0)]) {
    t.mock.timers.enable({ apis: ["Date"], now });
    const rights = [{ pattern: "#", send: true, consume: true }];
    const me = await connect(node.url, { token: node.token({ sub: "alice", rights }) });
    const room = await me.join("lobby").finally(() => me.close());
    assert.equal(room.self.user, "alice");
    t.mock.timers.reset();
  }
  // Jest would hold back the library's calls, but not those of Node.js itself.
  const callers = microtasks.mock.calls.map((call) => call.stack.stack.split("\n")[2]);
  assert.doesNotMatch(callers.join("\n"), /web.dist/);
});

test("a mistake is named", async (t) => {
  await assert.rejects(startNode({ config: { limitz: {} } }), /limitz/);
  await assert.rejects(startNode({ config: "missing.yaml" }), /missing.yaml/);
  await assert.rejects(startNode({ flags: ["--nonsense"] }), /unknown flag: --nonsense/);
  await assert.rejects(startNode({ dataDir: "data" }), { code: "bad-option", message: /unknown option "dataDir"/ });
  await assert.rejects(startNode({ flags: "--api" }), /flags must be an array/);
  await assert.rejects(startNode({ data: true, flags: ["--data=other"] }), /not both/);
  const node = await startNode({ data: true });
  t.after(node.stop);
  await assert.rejects(startNode({ port: node.port }), /in use/);
  assert.throws(() => node.token({ sub: "alice" }), /auth.jwt.secret/);
  await node.stop();
  await assert.rejects(node.restart(), /deleted the temporary data folder/);
});

test("a node takes no data folder from the shell", async (t) => {
  process.env.HYROUTE_DATA = temporaryFolder(t);
  t.after(() => delete process.env.HYROUTE_DATA);
  const node = await startNode();
  await node.stop();
  assert.deepEqual(readdirSync(process.env.HYROUTE_DATA), []);
});

test("the command passes on signals and the exit code", async (t) => {
  const flags = ["--memory", "--listen=127.0.0.1:0"];
  const serve = new Program([process.execPath, command, "serve", ...flags], { ready: /ws:/ });
  t.after(() => serve.stop());
  await serve.start();
  serve.child.kill("SIGHUP");
  await serve.prints(/the configuration (stays|was read)/);
  await serve.stop("SIGTERM");
  assert.deepEqual(await serve.ended, [0, null]);

  const run = (HYROUTE) => promisify(execFile)(process.execPath, [command, "--nonsense"], { env: { HYROUTE } });
  await assert.rejects(run(hyroute), { code: 2 });
  await assert.rejects(run(""), { code: 1, stderr: /no binary for .*`go build .* HYROUTE/ });
  await assert.rejects(run("/missing"), { code: 1, stderr: /cannot run the binary .*\/missing/ });
});

/** Counts the processes that run in this folder. @param {string} folder */
function countProcesses(folder) {
  const runsInFolder = (pid) => {
    try {
      return readlinkSync(`/proc/${pid}/cwd`) === realpathSync(folder);
    } catch {
      return false; // it has ended, or is another user's
    }
  };
  return readdirSync("/proc").filter(runsInFolder).length;
}

const linux = needsLinux();

/**
 * Runs test files that each start a node, never stop it, and live until `disconnect`.
 * @param {import("node:test").TestContext} t
 * @param {number} count
 */
async function runFiles(t, count) {
  const project = temporaryFolder(t);
  const TMPDIR = join(project, "tmp");
  mkdirSync(TMPDIR);
  const sockets = [];
  const server = createServer((socket) => sockets.push(socket));
  await once(server.listen(0, "127.0.0.1"), "listening");
  const disconnect = () => sockets.map((socket) => socket.destroy());
  t.after(() => server.close());
  t.after(disconnect);
  const source = `
      import { connect } from "node:net";
      import { startNode } from "${api}";
      await startNode({ config: { api: true } });
      connect(${server.address().port}, "127.0.0.1");`;
  for (let i = 0; i < count; i++) writeFileSync(join(project, `${i}.test.mjs`), source);

  const options = { cwd: project, env: { TMPDIR, HYROUTE: hyroute }, detached: true, stdio: "ignore" };
  const runner = spawn(process.execPath, ["--test", `--test-concurrency=${count}`], options);
  const exited = once(runner, "exit");
  await Promise.race([exited, until(server, "connection", () => sockets.length === count)]);
  assert.equal(readdirSync(TMPDIR).length, count);
  assert.equal(countProcesses(project), 1 + 3 * count);

  async function cleanedUp(remainingProcesses) {
    // The end of a process that is not a child causes no event.
    while (countProcesses(project) > remainingProcesses) await delay(100, undefined, { signal: t.signal });
    assert.deepEqual(readdirSync(TMPDIR), []);
  }
  return { runner, exited, disconnect, cleanedUp };
}

test("twenty test files that end without stop() leave nothing behind", linux, async (t) => {
  const { exited, disconnect, cleanedUp } = await runFiles(t, 20);
  disconnect();
  assert.deepEqual(await exited, [0, null]);
  await cleanedUp(0);
});

test("twenty test files that are killed with their runner leave nothing behind", linux, async (t) => {
  const { runner, cleanedUp } = await runFiles(t, 20);
  process.kill(-runner.pid, "SIGKILL");
  await cleanedUp(0);
});

test("a node ends with a killed runner whose worker lives on", linux, async (t) => {
  const { runner, cleanedUp } = await runFiles(t, 1);
  runner.kill("SIGKILL");
  await cleanedUp(1);
});
