// Who may send on a direct path between pages, across restarts of the node.
import assert from "node:assert/strict";
import { createHmac, randomUUID } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { freeAddress, Node } from "../../../internal/testbed/launcher.mjs";
import { startRouter } from "../../../internal/testbed/router.mjs";
import { stage } from "./stage.mjs";

const secret = randomUUID();
const folder = mkdtempSync(join(tmpdir(), "hyroute-direct-access-"));
let here;

before(async () => {
  here = await stage();
});
after(async () => {
  await here.close();
  rmSync(folder, { recursive: true });
});

function mint(sub) {
  const rights = [{ pattern: "rooms.#", send: true, consume: true }];
  const claims = { sub, exp: Math.ceil(Date.now() / 1000) + 600, rights };
  const text = [{ alg: "HS256" }, claims].map((part) => Buffer.from(JSON.stringify(part)).toString("base64url"));
  return `${text.join(".")}.${createHmac("sha256", secret).update(text.join(".")).digest("base64url")}`;
}

async function enter(t, url, name) {
  const page = await here.open();
  t.after(() => page.context().close());
  await page.evaluate(
    async ([url, options]) => {
      const me = await globalThis.hyroute.connect(url, options);
      const room = await me.join("team");
      const got = [];
      me.on("message", (m) => got.push(m.value));
      me.on("stream", async (stream) => got.push(await (await stream.blob()).text()));
      room.on("message", (m) => got.push(m.value));
      const status = (matches) => new Promise((resolve) => me.on("status", (e) => matches(e) && resolve()));
      const revoked = status((e) => e.kind === "peer" && e.reason === "revoked");
      const lost = status((e) => e.kind === "node" && e.status === "disconnected");
      const returned = lost.then(() => status((e) => e.kind === "node" && e.status === "live"));
      Object.assign(globalThis, { me, room, got, revoked, returned });
    },
    [url, { name, token: mint(name) }],
  );
  return page;
}

/** Bob has a direct path to Ann, and cannot reach the node any more. */
async function setUp(t) {
  const [address, config] = [await freeAddress(), join(folder, `${randomUUID()}.yaml`)];
  const configure = (revokedUsers) =>
    writeFileSync(config, JSON.stringify({ auth: { jwt: { secret }, revokedUsers } }));
  configure([]);
  const node = await new Node(["--no-web", "--listen", address, "--config", config]).start();
  t.after(() => node.stop());
  const router = await startRouter(t, address.split(":")[1]);
  const [ann, bob] = [await enter(t, address, "ann"), await enter(t, router.address, "bob")];
  await bob.evaluate(async () => {
    for (let path; path !== "direct";) ({ path } = await globalThis.me.send("hyperty://localhost/ann", "hello"));
  });
  // The node answers in order, so Ann has Bob's permit after this.
  await ann.evaluate(() => globalThis.me.register("comm://localhost/ann/changes").ready);
  router.up = false;
  router.cut();
  const restart = async () => {
    await node.stop();
    await node.start();
    await ann.evaluate(() => globalThis.returned);
  };
  return { node, configure, restart, ann, bob };
}

async function assertRefused({ ann, bob }) {
  await ann.evaluate(() => globalThis.revoked);
  const outcomes = await bob.evaluate(async () => {
    const { me, room, told } = globalThis;
    const [to, options] = ["hyperty://localhost/ann", { deadline: 1000 }];
    void told(room.broadcast("banned"));
    const stream = me.sendStream(to, new Blob(["banned"]), { signal: AbortSignal.timeout(1000) });
    return Promise.all([told(me.send(to, "banned", options)), told(stream)]);
  });
  for (const { code } of outcomes) assert.ok(code);
  assert.equal(await ann.evaluate(() => globalThis.got.includes("banned")), false);
}

test("a user who is banned while the node is down loses the direct path", async (t) => {
  const parts = await setUp(t);
  parts.configure(["bob"]);
  await parts.restart();
  await assertRefused(parts);
});

test("a permitted peer that does not return keeps the direct path until it is banned", async (t) => {
  const parts = await setUp(t);
  const { node, configure, restart, bob } = parts;
  await restart();
  await bob.evaluate(async () => {
    const to = "hyperty://localhost/ann";
    // Longer than a peer lasts without a confirmation.
    for (const end = performance.now() + 5000; performance.now() < end;) await globalThis.me.send(to, "permitted");
    await globalThis.me.sendStream(to, new Blob(["a stream"]));
  });
  configure(["bob"]);
  node.child.kill("SIGHUP");
  await assertRefused(parts);
});
