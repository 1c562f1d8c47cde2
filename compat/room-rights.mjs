// Rooms with members of a release and of this checkout. Usage: node compat/room-rights.mjs RELEASE_DIR
import assert from "node:assert/strict";
import { createHmac, randomUUID } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { freePort, startNode } from "../web/test/real/message-node.mjs";

const [release] = process.argv.slice(2);
const secret = randomUUID();
const folder = mkdtempSync(join(tmpdir(), "hyroute-compat-rooms-"));
writeFileSync(join(folder, "node.yaml"), `auth: {jwt: {secret: "${secret}"}}`);
const { url, stop } = await startNode(await freePort(), "localhost", ["--config", join(folder, "node.yaml")]);
process.on("exit", () => {
  void stop();
  rmSync(folder, { recursive: true });
});
setTimeout(() => assert.fail("timed out"), 120_000);
const writer = { send: true, consume: true };
const observer = { observe: true };

async function load(root) {
  const [{ connect }, { HyrouteProvider }, Y] = await Promise.all(
    ["dist/hyroute.js", "dist/yjs.js", "node_modules/yjs/dist/yjs.mjs"].map((file) => import(`${root}/web/${file}`)),
  );
  const login = (sub, right) => connect(url, { token: mint(sub, right) });
  const provide = async (sub, right, doc = new Y.Doc(), { name = "doc", ...options } = {}) => {
    const provider = new HyrouteProvider(await login(sub, right), name, doc, { store: true, ...options });
    await provider.whenSynced;
    return Object.assign(provider, { text: provider.doc.getText() });
  };
  return { login, provide };
}

function mint(sub, right) {
  const claims = { sub, exp: Math.ceil(Date.now() / 1000) + 600, rights: [{ pattern: "rooms.#", ...right }] };
  const text = [{ alg: "HS256" }, claims].map((part) => Buffer.from(JSON.stringify(part)).toString("base64url"));
  return `${text.join(".")}.${createHmac("sha256", secret).update(text.join(".")).digest("base64url")}`;
}

const next = (source, event) => new Promise((resolve) => source.on(event, resolve));
const old = await load(release);
const current = await load(fileURLToPath(new URL("..", import.meta.url)));

// A released member sends to a read-only one, and refuses its packets.
await (await (await old.login("olga", observer)).join("mixed")).leave();
const released = await (await old.login("otto", writer)).join("mixed", { directLimit: 16 });
const reader = await current.login("rita", observer);
const id = `${reader.url}/rooms/raw`;
let endpoint;
const numbers = [];
const heard = new Promise((resolve) => {
  endpoint = reader.register(id, (m) => {
    const text = Buffer.from(m.value).toString("latin1");
    numbers.push(...[...text.matchAll(/"number":(\d+)/g)].map((match) => BigInt(match[1])));
    if (m.wantsReply) void m.reply({ last: 1 });
    if (m.from === released.self.id && text.includes("hello")) resolve();
  });
});
const joined = next(released, "join");
await endpoint.request("hyperty://localhost/destinations/rooms", {
  do: "join",
  room: "mixed",
  address: reader.address,
  version: 1,
});
await joined;
await released.broadcast("hello");
await heard;
const packet = Buffer.alloc(17);
for (const i of [0, 1]) packet.writeBigUInt64BE(numbers[i] | (3n << 62n), 8 * i);
await assert.rejects(endpoint.request(released.self.id, packet), (error) => error.cause.value.reason === "not-member");

// A released member that is removed is told, and stays out.
const moderator = await (await current.login("mona", { ...writer, manage: true })).join("mixed");
const closed = next(released, "close");
await moderator.remove(released.self.id);
assert.equal((await closed).error.reason, "removed");

// A released Yjs provider with `store` syncs behind a read-only one once there is a log, and shares its edits.
const creator = await current.provide("anna", writer);
creator.doc.getMap("about").set("title", "plan");
await creator.destroy();
const first = await current.provide("rita", observer);
const editor = await old.provide("otto", writer);
const updated = next(first.doc, "update");
editor.text.insert(0, "text");
await updated;
assert.deepEqual([first.text.toString(), (await current.provide("lars", observer)).text.toString()], ["text", "text"]);

// A released provider gets a large edit, and sees a document's new provider at once.
const sees = async ({ awareness }, { doc }, cursor) => {
  while (awareness.getStates().get(doc.clientID)?.cursor !== cursor) await next(awareness, "change");
};
const author = await current.provide("anna", writer);
author.text.insert(0, "x".repeat(1_500_000));
while (author.hasUnsyncedChanges) await next(author, "unsyncedChanges");
while (editor.text.length < 1_500_000) await next(editor.doc, "update");
for (let cursor = 0; cursor <= 100; cursor++) author.awareness.setLocalState({ cursor });
await sees(editor, author, 100);
const successor = await current.provide("anna", writer, author.doc);
successor.awareness.setLocalState({ cursor: "new" });
editor.awareness.setLocalState({ cursor: "released" });
await Promise.all([sees(editor, successor, "new"), sees(successor, editor, "released")]);

// A released provider opens what a current one has stored, and stores its own edits there.
const storing = () => current.provide("sara", writer, undefined, { name: "stored" });
const founder = await storing();
founder.text.insert(0, "stored");
await founder.destroy();
const guest = await old.provide("otto", writer, undefined, { name: "stored" });
const keeper = await storing();
guest.text.insert(6, " too");
while (keeper.text.length < 10) await next(keeper.doc, "update");
await Promise.all([guest.destroy(), keeper.destroy()]);
assert.equal((await storing()).text.toString(), "stored too");
process.exit(0);
