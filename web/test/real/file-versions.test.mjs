// When either end reports success, the saved file is one version of the source, whatever happens to the source or the
// partial file. Stories take each sender to each receiver. SEEDS chooses how many run, and RELEASE the
// checkout of another build.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { createHash, randomBytes } from "node:crypto";
import { once } from "node:events";
import fs from "node:fs";
import { connect as connectTcp, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { after, before, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { seeds } from "../../../internal/testbed/tier.mjs";
import { root } from "../corpus.mjs";
import { generator } from "../page-faults/random.js";
import { browser } from "./chromium.mjs";
import { sharedNode } from "./clients.mjs";
import { serve } from "./serve.mjs";
import { files } from "./stage.mjs";

const { RELEASE = root } = process.env;
const command = join(RELEASE, "bin/hyroute");
const dist = join(RELEASE, "web/dist");
const { connect } = await import(join(dist, "hyroute-node.js"));
const additions = ["node-node.js", "node.js"].map((name) => join(dist, name)).find(fs.existsSync); // by release
const { fileSource, saveFile } = await import(additions);
const node = sharedNode();
const mib = 1 << 20;
// At the event, the receiver has stored something, and its credit has kept the sender from reading everything.
const eventAt = mib / 2;
const size = 7 * mib + 5;
const hashOf = (bytes) => createHash("sha256").update(bytes).digest("base64");

let chromium;
let server;
before(async () => {
  const script = { type: "text/javascript", body: fs.readFileSync(join(dist, "hyroute.js")) };
  const module = { type: "application/wasm", body: fs.readFileSync(join(dist, "hyroute.wasm")) };
  [chromium, server] = await Promise.all([browser(), serve(files({ "/hyroute.js": script, "/hyroute.wasm": module }))]);
});
after(() => Promise.all([chromium.close(), server.close()]));

async function poll(condition) {
  while (!(await condition())) await sleep(20);
}

async function openPage(t) {
  const page = await chromium.newPage();
  t.after(() => page.close());
  await page.goto(server.url);
  return page;
}

async function openRuntime(t, url) {
  const me = await connect(url, { domain: "localhost" });
  t.after(() => me.close());
  await me.ready;
  return me;
}

function run(t, args, stdio) {
  const child = spawn(command, [...args, "--relay-only"], { stdio });
  t.after(() => child.kill());
  return child;
}

/** The URL of a way to the node that stops after `eventAt` bytes until `event` has run. */
async function pausing(t, event) {
  let passed = 0;
  const proxy = createServer((client) => {
    const upstream = connectTcp(node.port, "127.0.0.1");
    upstream.pipe(client);
    client.on("data", async (chunk) => {
      upstream.write(chunk);
      const earlier = passed;
      passed += chunk.length;
      if (earlier >= eventAt || passed < eventAt) return;
      client.pause();
      await event();
      client.resume();
    });
    client.on("error", () => {}).on("close", () => upstream.end());
    upstream.on("error", () => client.destroy());
  }).listen(0, "127.0.0.1");
  await once(proxy, "listening");
  t.after(() => proxy.close());
  return `ws://localhost:${proxy.address().port}/ws`;
}

/** Each sends the file at `path`, and resolves with whether it has succeeded. */
const senders = {
  async command(t, { url, to, path, pick }) {
    const redirected = pick([false, true]);
    const input = fs.openSync(path);
    t.after(() => fs.closeSync(input));
    const args = ["send", "--node", url, to, "--file", redirected ? "-" : path];
    const [code] = await once(run(t, args, [input, "ignore", "ignore"]), "exit");
    return code === 0;
  },
  async program(t, { url, to, path, pick }) {
    const source = await pick([fileSource, fs.createReadStream, fs.openAsBlob])(path);
    const me = await openRuntime(t, url);
    return me.sendStream(to, source).then(Boolean, () => false);
  },
  async page(t, { url, to, path }) {
    const page = await openPage(t);
    await page.setContent("<input type=file>");
    await page.setInputFiles("input", path);
    const send = async ([url, to]) => {
      const me = await (await import("/hyroute.js")).connect(url);
      const [file] = document.querySelector("input").files;
      return me.sendStream(to, file, { wish: "never" }).then(Boolean, () => false);
    };
    return page.evaluate(send, [url, to]);
  },
};

function overwrite(path, bytes, at) {
  const file = fs.openSync(path, "r+");
  fs.writeSync(file, bytes, 0, bytes.length, at);
  fs.closeSync(file);
}

function replace(path, bytes) {
  fs.writeFileSync(`${path}.new`, bytes);
  fs.renameSync(`${path}.new`, path);
}

const sourceEvents = {
  rewritten: (path) => overwrite(path, randomBytes(size), 0),
  "rewritten with its old time": (path) => {
    overwrite(path, randomBytes(size), 0);
    fs.utimesSync(path, 1000, 1000);
  },
  "changed at both ends": (path) => {
    for (const at of [7, size - 9]) overwrite(path, randomBytes(8), at);
  },
  "written anew and longer": (path) => fs.writeFileSync(path, randomBytes(size + mib)),
  replaced: (path) => replace(path, randomBytes(size)),
};

const partialEvents = {
  emptied: (path) => fs.truncateSync(path),
  overwritten: (path) => overwrite(path, randomBytes(8), 100),
  extended: (path) => overwrite(path, randomBytes(8), 2 * size),
  replaced: (path) => replace(path, randomBytes(size)),
  deleted: (path) => fs.rmSync(path),
};

async function damageIn(folder, event) {
  const isWritten = (path) => path.endsWith(".part") && fs.statSync(path).size >= eventAt / 2;
  const find = () =>
    fs
      .readdirSync(folder)
      .map((name) => join(folder, name))
      .find(isWritten);
  await poll(find);
  partialEvents[event](find());
}

/** Runs in the page. */
async function damageSegment(event) {
  const all = await (await navigator.storage.getDirectory()).getDirectoryHandle("hyroute-files-1");
  const [directory] = await Array.fromAsync(all.values());
  const handle = await directory.getFileHandle("0").catch(() => undefined);
  const { size = 0 } = (await handle?.getFile()) ?? {};
  if (size === 0) return false;
  if (event === "deleted")
    return directory.removeEntry("0").then(
      () => true,
      () => false,
    );
  const writable = await handle.createWritable({ keepExistingData: event !== "emptied" && event !== "replaced" });
  if (event === "replaced") await writable.truncate(size);
  if (event === "overwritten") await writable.write("other bytes");
  if (event === "extended") await writable.truncate(2 * size);
  await writable.close();
  return true;
}

/** Each takes one stream. `saved` resolves with the hash of the file, or with undefined after a failure. */
const receivers = {
  async command(t, folder) {
    const child = run(t, ["listen", "--json", "--node", node.url, "--save", folder], ["ignore", "pipe", "pipe"]);
    const lines = createInterface({ input: child.stdout });
    const [listening] = await once(lines, "line");
    const saved = new Promise((resolve) => {
      lines.on("line", (line) => {
        const { event, file } = JSON.parse(line);
        if (event === "file") resolve(hashOf(fs.readFileSync(file)));
        if (line.includes("was not saved")) resolve(undefined);
      });
      child.stderr.on("data", (text) => text.includes("was not saved") && resolve(undefined));
    });
    return { to: JSON.parse(listening).address, saved, damage: (event) => damageIn(folder, event) };
  },
  async program(t, folder) {
    const me = await openRuntime(t, node.url);
    const path = join(folder, "saved");
    const saved = new Promise((resolve) => me.on("stream", (stream) => resolve(saveFile(stream, path)))).then(
      () => hashOf(fs.readFileSync(path)),
      () => undefined,
    );
    return { to: me.address, saved, damage: (event) => damageIn(folder, event) };
  },
  async page(t) {
    const page = await openPage(t);
    const to = await page.evaluate(async (url) => {
      const { connect, receiveFile } = await import("/hyroute.js");
      const me = await connect(url);
      const hashOf = async ({ file }) => {
        const hash = await crypto.subtle.digest("SHA-256", await file.arrayBuffer());
        return btoa(String.fromCharCode(...new Uint8Array(hash)));
      };
      const received = new Promise((resolve) => me.on("stream", (stream) => resolve(receiveFile(stream))));
      globalThis.saved = received.then(hashOf, () => undefined);
      await me.ready;
      return me.address;
    }, node.url);
    const damage = (event) => poll(() => page.evaluate(damageSegment, event));
    return { to, saved: page.evaluate(() => globalThis.saved), damage };
  },
};

for (const seed of seeds(9, 0)) {
  const { pick } = generator(`versions ${seed}`);
  const sender = Object.keys(senders)[seed % 3];
  const receiver = Object.keys(receivers)[Math.floor(seed / 3) % 3];
  const victim = ["source", "partial file", "nothing"][(seed + Math.floor(seed / 3) + Math.floor(seed / 9)) % 3];
  const events = { source: sourceEvents, "partial file": partialEvents, nothing: { changed: undefined } };
  const event = pick(Object.keys(events[victim]));

  test(`seed ${seed}: ${sender} to ${receiver}, ${victim} ${event}`, async (t) => {
    const folder = fs.mkdtempSync(join(tmpdir(), "hyroute-versions-"));
    t.after(() => fs.rmSync(folder, { recursive: true }));
    const [path, inbox] = [join(folder, "source"), join(folder, "inbox")];
    fs.writeFileSync(path, randomBytes(size));
    fs.utimesSync(path, 1000, 1000);
    const versions = [hashOf(fs.readFileSync(path))];
    const { to, saved, damage } = await receivers[receiver](t, inbox);
    let happened = false;
    const url = await pausing(t, async () => {
      if (victim === "source") sourceEvents[event](path);
      if (victim === "partial file") await damage(event);
      versions.push(hashOf(fs.readFileSync(path)));
      happened = true;
    });
    const sent = await senders[sender](t, { url, to, path, pick });
    const hash = await saved;
    assert.ok(happened, "the transfer ended before the event");
    if (sent || hash || victim === "nothing") assert.ok(versions.includes(hash), "no version of the source was saved");
    else if (receiver !== "page")
      assert.deepEqual(
        fs.readdirSync(inbox).filter((name) => !name.endsWith(".part")),
        [],
      );
    assert.equal(sent, hash !== undefined);
  });
}
