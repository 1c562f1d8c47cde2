// Runs the programs in the manual's guides for servers, with the tarball.
import assert from "node:assert/strict";
import { readdirSync, readFileSync, watch, writeFileSync } from "node:fs";
import { join } from "node:path";
import { before, describe, test } from "node:test";
import { pathToFileURL } from "node:url";
import { Program } from "../../internal/testbed/launcher.mjs";
import { long } from "../../internal/testbed/tier.mjs";
import { until } from "../../internal/testbed/until.mjs";
import { follow, projectWith, secret, tokenOfPage, writeExamples } from "./guides.mjs";
import { run, runtimes, start } from "./workspace.mjs";

const packages = ["@y/websocket-server@0.1.1", "jose@6", "y-protocols@1.0.7", "y-websocket@3.1.0", "yjs@13.6.33"];

// Node.js 20 has no node:sqlite.
const withSqlite = [...runtimes.Deno, "--allow-env", "--allow-write"];
const saveRow = `
  import { DatabaseSync } from "node:sqlite";
  const database = new DatabaseSync("db.sqlite");
  database.exec("CREATE TABLE IF NOT EXISTS documents (name TEXT UNIQUE, data BLOB)");
  database.prepare("REPLACE INTO documents VALUES (?, ?)").run(Deno.args[0], Uint8Array.from(JSON.parse(Deno.args[1])));`;

/** LevelDB's write-ahead logs. It may delete one before that is read. @param {string} folder */
function logsOf(folder) {
  const names = readdirSync(folder).filter((name) => name.endsWith(".log"));
  return names.flatMap((name) => {
    try {
      return [readFileSync(join(folder, name))];
    } catch (error) {
      if (/** @type {NodeJS.ErrnoException} */ (error).code === "ENOENT") return [];
      throw error;
    }
  });
}

describe("guides", { ...long, timeout: 900_000 }, () => {
  let project;
  let lib;
  const load = (file) => import(`${pathToFileURL(join(project, file))}?${Math.random()}`);
  const script = (args, token = "") => run(project, [process.execPath, ...args], token && { HYROUTE_TOKEN: token });
  const withLogins = () => writeFileSync(join(project, "node.yaml"), `auth: {jwt: {secret: "\${JWT_SECRET}"}}`);
  const token = (...flags) => run(project, ["./hyroute", "token", "--config", "node.yaml", ...flags], secret);
  const background = (t, args, token) =>
    start(t, project, ["env", `HYROUTE_TOKEN=${token}`, process.execPath, ...args]);

  before(async () => {
    project = await projectWith("guides", packages);
    const exports = [
      'export { connect } from "hyroute";',
      'export { HyrouteProvider } from "hyroute/yjs";',
      'export * as Y from "yjs";',
      'export { WebsocketProvider } from "y-websocket";',
      'export { default as WebSocket } from "ws";',
    ];
    writeFileSync(join(project, "lib.mjs"), exports.join("\n"));
    lib = await load("lib.mjs");
  });

  async function connect(t, url, token) {
    const me = await lib.connect(url, { token });
    t.after(() => me.close());
    return me;
  }

  async function openDocument(t, url, name, token) {
    const provider = new lib.HyrouteProvider(await connect(t, url, token), name, new lib.Y.Doc(), { store: true });
    t.after(() => provider.destroy());
    await provider.whenSynced;
    return provider;
  }

  test("Socket.IO: the chat, and handlers on a server", async (t) => {
    await follow(t, project, ["socket-io.md"]);
    const ann = start(t, project, [process.execPath, "chat.mjs", "Ann"]);
    await ann(/0 others are here/);
    const bob = new Program([process.execPath, "chat.mjs", "Bob"], { cwd: project, ready: /1 others are here/ });
    await bob.start();
    await ann(/Bob joined/);
    bob.child.stdin.end("hello\n");
    await ann(/Bob: hello\nBob left/);

    await start(t, project, [process.execPath, "server.mjs"])(/ready/);
    await start(t, project, [process.execPath, "client.mjs"])(/guest: one/, "one");
    await start(t, project, [process.execPath, "client.mjs"])(/^guest: one\nguest: two\n/, "two");
  });

  test("Socket.IO: with logins, only the server broadcasts", async (t) => {
    const { url } = await follow(t, project, ["socket-io.md"], ["--api", "--config", "node.yaml"]);
    const { serverToken, userToken } = await load("login.mjs");
    await background(t, ["server.mjs"], await serverToken())(/ready/);
    const ann = await userToken("ann");
    const client = background(t, ["client.mjs"], ann);
    await client(/ann: hi/, "hi");
    await client(/not sent: at most 500 characters/, "x".repeat(501));
    const page = await connect(t, url, ann);
    const room = await page.join("moderated");
    await assert.rejects(room.broadcast("past the server"), { reason: "read-only" });
    await room.setState({ typing: true });

    const server = await connect(t, url, await serverToken());
    let announced;
    const announcement = new Promise((resolve) => {
      announced = resolve;
    });
    await page.topic("announcements").subscribe(announced);
    await server.topic("announcements").publish("closing soon");
    assert.equal((await announcement).value, "closing soon");

    const { sendToUser } = await load("private.mjs");
    const heard = new Promise((resolve) => page.register(`${page.url}/user`, resolve));
    assert.deepEqual([await sendToUser("ann", { text: "psst" }), await sendToUser("bob", {})], [true, false]);
    const { user, value } = await heard;
    assert.deepEqual([user, value], ["chat-server", { text: "psst" }]);
  });

  test("Hocuspocus: documents move from its database, twice, and tokens open them", async (t) => {
    withLogins();
    const { url } = await follow(t, project, ["hocuspocus.md"], ["--config", "node.yaml"]);
    const importer = await tokenOfPage(project, "hocuspocus.md", "importer");
    const { tokenFor } = await load("token.mjs");
    const name = "acme/plan #1.v2";
    writeFileSync(join(project, "save-row.mjs"), saveRow);
    const old = new lib.Y.Doc();
    async function editAndImport(text) {
      old.getText().insert(0, text);
      await run(project, [...withSqlite, "save-row.mjs", name, `[${lib.Y.encodeStateAsUpdate(old)}]`]);
      const output = await run(project, [...withSqlite, "from-sqlite.mjs", "db.sqlite"], { HYROUTE_TOKEN: importer });
      assert.equal(output, `imported ${name}`);
    }

    await editAndImport("first");
    const writer = await openDocument(t, url, name, await tokenFor("ann", name, true));
    writer.doc.getText().insert(5, " new");
    await writer.whenSaved;
    await writer.destroy();
    await editAndImport("late ");

    const reader = await openDocument(t, url, name, await tokenFor("bob", name, false));
    assert.deepEqual([reader.doc.getText().toString(), reader.readOnly], ["late first new", true]);
    const stranger = await connect(t, url, await tokenFor("eve", "other", true));
    await assert.rejects(stranger.join(`${name}.yjs`), { reason: "forbidden" });
  });

  test("Hocuspocus: a page shows its state, and a user returns after a logout", async (t) => {
    withLogins();
    const { url } = await follow(t, project, ["hocuspocus.md"], ["--api", "--config", "node.yaml"]);
    const { tokenFor } = await load("token.mjs");
    const { watch } = await load("indicator.mjs");
    async function shown(token) {
      const runtime = await connect(t, url, token);
      const provider = new lib.HyrouteProvider(runtime, "plan", new lib.Y.Doc(), { store: true });
      t.after(() => provider.destroy());
      return new Promise((resolve) => watch(runtime, provider, resolve));
    }
    assert.equal(await shown(() => Promise.reject(new Error("401"))), "Please log in");
    assert.equal(await shown(await tokenFor("eve", "other", true)), "No access");

    const earlier = await tokenFor("ann", "plan", true);
    const headers = { Authorization: `Bearer ${await token("--user", "admin", "--manage", "$users.*")}` };
    await fetch(`http://${url}/api/v1/users/ann/logout`, { method: "POST", headers });
    assert.equal(await shown(earlier), "Please log in");
    assert.equal(await shown(await tokenFor("ann", "plan", true)), "Saved");
  });

  test("Hocuspocus: an import that does not fit fails", async (t) => {
    writeFileSync(join(project, "small.yaml"), 'roomLogs: [{match: "#", maxBytes: 64KiB}]');
    const { url } = await follow(t, project, ["hocuspocus.md"], ["--config", "small.yaml"]);
    const { importDocument } = await load("import.mjs");
    const doc = new lib.Y.Doc();
    doc.getText().insert(0, "x".repeat(200_000));
    const imported = importDocument(await connect(t, url), "large", lib.Y.encodeStateAsUpdate(doc));
    await assert.rejects(imported, { reason: "log-full" });
  });

  test("y-websocket: a document moves from its server's LevelDB", async (t) => {
    const { url, otherPort } = await follow(t, project, ["hocuspocus.md"]);
    const env = { ...process.env, HOST: "127.0.0.1", PORT: otherPort, YPERSISTENCE: "leveldb" };
    const server = new Program(["node_modules/.bin/y-websocket"], { cwd: project, env, ready: /running/ });
    t.after(() => server.stop());
    await server.start();
    const doc = new lib.Y.Doc();
    const options = { WebSocketPolyfill: lib.WebSocket, disableBc: true };
    const provider = new lib.WebsocketProvider(`ws://127.0.0.1:${otherPort}`, "plan", doc, options);
    t.after(() => provider.destroy());
    t.after(() => doc.destroy());
    await new Promise((resolve) => provider.once("sync", resolve));
    doc.getText().insert(0, "on the old server");
    const folder = join(project, "leveldb");
    const watcher = watch(folder);
    t.after(() => watcher.close());
    await until(watcher, "change", () => logsOf(folder).some((content) => content.includes("on the old server")));
    await server.stop();

    assert.equal(await script(["from-leveldb.mjs", "leveldb"]), "imported plan");
    assert.equal((await openDocument(t, url, "plan")).doc.getText().toString(), "on the old server");
  });

  test("a backend reads, changes and follows a document", async (t) => {
    withLogins();
    writeExamples(project, ["backend-documents.md"]);
    writeFileSync(join(project, "both.yaml"), await run(project, ["cat", "events.yaml", "node.yaml"]));
    const { url } = await follow(t, project, ["backend-documents.md"], ["--config", "both.yaml", "--api"]);
    const writer = await token("--user", "backend", "--room", "plan.yjs");
    const watcher = await token("--user", "mirror", "--consume", "$SYS.events.log.*", "--observe-room", "#");
    const options = { cwd: project, env: { ...process.env, HYROUTE_TOKEN: watcher }, ready: /subscribed/ };
    const mirror = await new Program([process.execPath, "mirror.mjs"], options).start();
    t.after(() => mirror.stop());

    assert.equal(await script(["append.mjs"], writer), "Approved.");
    await mirror.prints(/plan Approved\./);
    await mirror.stop();
    assert.equal(await script(["append.mjs"], writer), "Approved.Approved.");
    await mirror.start();
    await mirror.prints(/plan Approved\.Approved\./);

    const meta = (await openDocument(t, url, "plan", writer)).doc.getMap("meta");
    const renamed = new Promise((resolve) => meta.observe(resolve));
    assert.equal(await script(["rename.mjs"], writer), "{ title: 'Plan for May' }");
    await renamed;
    assert.equal(meta.get("title"), "Plan for May");
  });

  test("a backend creates a document over HTTP, reads all its pages, and has it compacted", async (t) => {
    const { url } = await follow(t, project, ["backend-documents.md"], ["--api"]);
    const documents = await load("documents.mjs");
    for (let i = 0; i < 105; i++) await documents.change("a/list", (doc) => doc.getArray().push([i]));
    assert.deepEqual((await documents.load("a/list")).getArray().toArray(), [...Array(105).keys()]);

    const provider = await openDocument(t, url, "a/list");
    provider.doc.getArray().push(["last"]);
    await provider.whenSaved;
    await provider.destroy();
    const { items } = await (await fetch(`http://${url}/api/v1/logs/a%2Flist.yjs`)).json();
    assert.deepEqual(
      items.map(({ type }) => type),
      ["snapshot"],
    );
  });

  test("tenants are kept apart, and a ban survives a restart", async (t) => {
    const { node, url } = await follow(t, project, ["tenants.md"], ["--config", "node.yaml"]);
    const { tokenFor } = await load("tenant-token.mjs");
    const backendToken = await tokenOfPage(project, "tenants.md", "backend");
    const bannedToken = await tokenFor({ id: 42, org: "acme" });
    const user = await connect(t, url, bannedToken);
    const admin = await connect(t, url, await tokenFor({ id: 1, org: "acme", role: "admin" }));
    const outsider = await connect(t, url, await tokenFor({ id: 2, org: "globex" }));
    const backend = await connect(t, url, backendToken);
    for (const me of [admin, outsider, backend]) me.on("message", (message) => message.reply(message.user));
    await Promise.all([admin.ready, outsider.ready, backend.ready]);
    async function api(method, path) {
      const response = await fetch(`http://${url}/api/v1/${path}`, {
        method,
        headers: { Authorization: `Bearer ${backendToken}` },
      });
      return response.json();
    }

    for (const to of [admin, backend]) assert.equal((await user.request(to.address, "")).value, "user-42");
    await assert.rejects(user.send(outsider.address, ""), { code: "refused" });
    for (const name of ["globex.lobby", "lobby"]) await assert.rejects(user.join(name), { reason: "forbidden" });
    await user.queue("tenants.acme.jobs").send("job");
    for (const name of ["tenants.globex.jobs", "dead-letters"]) {
      await assert.rejects(
        user.queue(name).consume(() => {}),
        { reason: "forbidden" },
      );
    }

    const room = await user.join("acme.lobby");
    const log = await room.openLog();
    const large = new Uint8Array(5 << 20);
    await log.append(large);
    await log.append(large);
    const smallLog = await (await outsider.join("globex.lobby")).openLog();
    await smallLog.append(large);
    await assert.rejects(smallLog.append(large), { reason: "log-full" });
    const { logs } = await api("GET", "logs?match=acme.%23");
    assert.deepEqual([logs.length, logs[0].bytes >> 20], [1, 10]);
    await assert.rejects(log.delete(), { reason: "forbidden" });
    await (await (await admin.join("acme.lobby")).openLog()).delete();

    const closed = new Promise((resolve) => room.on("close", resolve));
    assert.deepEqual(await api("POST", "users/user-42/logout"), { closed: 1, durable: true });
    assert.equal((await closed).error.code, "unauthorized");
    await node.stop();
    await node.start();
    await assert.rejects((await connect(t, url, bannedToken)).ready, { code: "unauthorized" });
    await (await connect(t, url, await tokenFor({ id: 42, org: "acme" }))).ready;
  });
});
