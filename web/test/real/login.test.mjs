import assert from "node:assert/strict";
import { createHmac, randomUUID } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { freeAddress, Node } from "../../../internal/testbed/launcher.mjs";
import { collect, open } from "./clients.mjs";
import { loginConfig, sign } from "./login-config.mjs";
import { stage } from "./stage.mjs";

const secret = randomUUID();
const folder = mkdtempSync(join(tmpdir(), "hyroute-login-"));
const [url, config] = [await freeAddress(), join(folder, "node.yaml")];
writeFileSync(config, `auth: {anonymous: false, jwt: {secret: "${secret}"}}`);
const node = new Node(["--no-web", "--listen", url, "--config", config]);

before(() => node.start());
after(() => node.stop().then(() => rmSync(folder, { recursive: true })));

function mint(user, seconds = 600, more = {}) {
  const claims = {
    sub: user,
    exp: Math.ceil(Date.now() / 1000) + seconds,
    rights: ["work.#", "rooms.#"].map((pattern) => ({ pattern, send: true, consume: true, createAddress: true })),
    iat: Math.floor(Date.now() / 1000),
    ...more,
  };
  const text = [{ alg: "HS256" }, claims]
    .map((part) => Buffer.from(JSON.stringify(part)).toString("base64url"))
    .join(".");
  return `${text}.${createHmac("sha256", secret).update(text).digest("base64url")}`;
}

async function login(t, token, options) {
  const runtime = await open(t, url, { token, ...options });
  await runtime.ready;
  return runtime;
}

test("receivers see the verified user on requests, responses, local messages, queues and topics", async (t) => {
  const [alice, bob] = [await login(t, mint("alice")), await login(t, async () => mint("bob"), { name: "bob" })];
  bob.on("message", (m) => m.reply(m.user));
  const response = await alice.request(bob.address, "who am I?");
  assert.deepEqual([response.value, response.user], ["alice", "bob"]);
  assert.equal((await bob.request(bob.address, "")).value, "bob");
  const users = collect(2);
  await bob.queue("work.jobs").consume((m) => users.add(m.user));
  await bob.topic("work.news").subscribe((m) => users.add(m.user));
  await alice.queue("work.jobs").send(1, { user: "bob" });
  await alice.topic("work.news").publish(1);
  assert.deepEqual(await users, ["alice", "alice"]);
  await assert.rejects(alice.queue("private").send(1), { code: "refused", reason: "forbidden" });
  await assert.rejects(alice.register("carol").ready, { code: "refused", reason: "name-forbidden" });
});

test("the claim info comes with every kind of message, and follows a renewal", async (t) => {
  let info = { name: "Ann <b>", role: "pupil" };
  const ann = await login(t, () => mint("ann", 600, { info }));
  const bob = await login(t, mint("bob"));
  const [annRoom, bobRoom] = [await ann.join("class"), await bob.join("class")];
  let seen;
  const note = (m) => seen.add(m.info);
  for (const me of [ann, bob]) me.on("message", (m) => m.reply({ info: m.info }));
  bob.on("stream", (stream) => stream.blob().then(() => note(stream)));
  bobRoom.on("message", note);
  await bob.queue("work.info").consume((m) => m.reply({ info: m.info }));
  await bob.topic("work.infos").subscribe(note);
  for (const next of [{ role: "teacher" }, undefined, null]) {
    const answers = [ann.request(bob.address, 1), ann.request(ann.address, 1), ann.queue("work.info").request(1)];
    for (const { value } of await Promise.all(answers)) assert.deepEqual(value.info, info);
    seen = collect(3);
    await Promise.all([
      ann.sendStream(bob.address, new Blob(["x"])),
      ann.topic("work.infos").publish(1),
      annRoom.broadcast(1),
    ]);
    assert.deepEqual(await seen, [info, info, info]);
    assert.deepEqual([annRoom.self.info, bobRoom.others[0].info], [info, info]);
    if (next === null) break;
    const changes = [annRoom, bobRoom].map((room) => new Promise((resolve) => room.on("change", resolve)));
    info = next;
    await ann.renewToken();
    await Promise.all(changes);
  }
  assert.equal((await ann.request(bob.address, 1)).info, undefined);
});

test("renewToken rejects with the cause, and the old token stays in force", async (t) => {
  let next = () => mint("ann");
  const ann = await login(t, () => next());
  await Promise.all([ann.renewToken(), ann.renewToken()]);
  next = () => mint("ann", 600, { info: "x".repeat(1024) });
  await assert.rejects(ann.renewToken(), { code: "unauthorized", message: /info has 1026 bytes/ });
  next = () => Promise.reject(new Error("backend down"));
  await assert.rejects(ann.renewToken(), { reason: "no-token", message: /backend down/ });
  await ann.queue("work.jobs").send(1);
  await assert.rejects((await login(t, mint("bob"))).renewToken(), { code: "bad-option" });
});

test("the permission append reaches an inbox in order, and allows nothing else", async (t) => {
  const eve = await login(t, mint("eve", 600, { rights: [{ pattern: "rooms.inbox.*", append: true }] }));
  await assert.rejects(eve.join("inbox.bob"), { reason: "forbidden" });
  await assert.rejects(eve.append("class", 1), { reason: "forbidden", message: /append/ });
  const values = Array.from({ length: 200 }, (_, i) => ({ i }));
  for (const value of values.slice(0, 3)) await eve.append("inbox.bob", value);
  const appended = Promise.all(values.slice(3).map((value) => eve.append("inbox.bob", value)));
  await eve.close();
  await appended;
  const log = await (await (await login(t, mint("bob"))).join("inbox.bob")).openLog();
  const entries = [];
  for await (const { type, user, value } of log.read({ follow: false }))
    if (type === "entry") entries.push([user, value]);
  assert.deepEqual(
    entries,
    values.map((value) => ["eve", value]),
  );
});

function onlyFrom(user) {
  const condition = ["not", { attribute: "user", operator: "equals", params: user }];
  return { message: { rules: [{ condition, decision: false }] } };
}

test("a policy judges the sender's user, and lets responses leave", async (t) => {
  const [zoe, eve] = [await login(t, mint("zoë")), await login(t, mint("eve"))];
  const bob = await login(t, mint("bob"), { policy: onlyFrom("zoë") });
  bob.on("message", (m) => m.reply(m.user));
  for (let round = 0; round < 2; round++) {
    assert.equal((await zoe.request(bob.address, "")).value, "zoë");
    await assert.rejects(eve.send(bob.address, ""), { code: "refused" });
  }
});

test("a missing, invalid or expired token rejects ready and send with unauthorized", async (t) => {
  for (const token of [undefined, "nonsense", mint("alice", -600)]) {
    const me = await open(t, url, { token });
    await assert.rejects(me.ready, { code: "unauthorized" });
    await assert.rejects(me.send("hyperty://localhost/bob", 1), { code: "unauthorized", maybe: false });
  }
  await assert.rejects(open(t, url, { token: "" }), { code: "bad-option" });
});

test("an append from outside fails while the node keeps refusing the login, and works with a good token", async (t) => {
  const expired = mint("alice", -600);
  await assert.rejects((await open(t, url, { token: expired })).append("inbox.eve", 1), { code: "unauthorized" });
  let token = expired;
  const me = await open(t, url, { token: () => token });
  // Each caller tries again at once. Its second try waits for the node, and so meets the good token.
  async function appendTwice(value) {
    await assert.rejects(me.append("inbox.zoe", "first"), { code: "unauthorized", reason: "token-refused" });
    token = mint("alice");
    await me.append("inbox.zoe", value);
  }
  await Promise.all([1, 2, 3].map(appendTwice));
  const values = [];
  for await (const { type, value } of (await (await me.join("inbox.zoe")).openLog()).read({ follow: false }))
    if (type === "entry" && value !== "first") values.push(value);
  assert.deepEqual(values, [1, 2, 3]);
});

test("no message is lost while a token function fails, is refused, refreshes and lets a token expire", async (t) => {
  const bob = await login(t, mint("bob"));
  const received = [];
  bob.on("message", (m) => received.push(`${m.user} ${m.value}`));
  const script = [
    () => Promise.reject(new Error("backend down")),
    () => "nonsense",
    () => mint("alice", 2),
    () => mint("alice", 2),
  ];
  let expired = false;
  const alice = await open(t, url, {
    token: () => script.shift()?.() ?? (expired ? mint("alice") : new Promise(() => {})),
  });
  alice.on("status", ({ status }) => {
    expired ||= status === "disconnected" && script.length === 0;
  });
  let sent = 0;
  while (!expired) await alice.send(bob.address, sent++);
  await alice.send(bob.address, sent++);
  assert.deepEqual(
    received,
    Array.from({ length: sent }, (_, n) => `alice ${n}`),
  );
});

test("in pages, users and CBOR values cross a direct connection in both directions", async (t) => {
  const here = await stage();
  t.after(() => here.close());
  const pages = [await here.open(), await here.open()];
  for (const [i, name] of ["dora", "eric"].entries()) {
    await pages[i].evaluate(
      async ([node, options]) => {
        globalThis.token = options.token;
        globalThis.me = await globalThis.hyroute.connect(node, { ...options, token: () => globalThis.token });
        globalThis.me.on("message", (m) => m.reply(m.value.set("user", m.user).set("path", m.path)));
        await globalThis.me.ready;
      },
      [url, { name, token: mint(name, 600, { info: "pupil" }) }],
    );
  }
  const users = await pages[0].evaluate(async () => {
    for (;;) {
      const { value, path, user } = await globalThis.me.request("hyperty://localhost/eric", new Map());
      if (path === "direct" && value.get("path") === "direct") return [value.get("user"), user];
    }
  });
  assert.deepEqual(users, ["dora", "eric"]);

  const directInfo = async (outdated) => {
    for (;;) {
      const { path, info } = await globalThis.me.request("eric", new Map());
      if (path === "direct" && info !== outdated) return info;
    }
  };
  assert.equal(await pages[0].evaluate(directInfo, "none"), "pupil");
  await pages[1].evaluate(
    (token) => {
      globalThis.token = token;
      return globalThis.me.renewToken();
    },
    mint("eric", 600, { info: "teacher" }),
  );
  assert.equal(await pages[0].evaluate(directInfo, "pupil"), "teacher");

  await pages[1].evaluate((policy) => globalThis.me.setPolicy(policy), onlyFrom("dora"));
  const ask = () =>
    globalThis.me.request("hyperty://localhost/eric", new Map()).then(
      ({ value }) => value.get("path"),
      ({ code }) => code,
    );
  // A copy by the relay overtakes a message whose channel answers late.
  for (let path; path !== "direct";) {
    path = await pages[0].evaluate(ask);
    assert.match(path, /^(direct|relay)$/);
  }
  await pages[1].evaluate((policy) => globalThis.me.setPolicy(policy), onlyFrom("fred"));
  assert.equal(await pages[0].evaluate(ask), "refused");
});

test("a bad token is still unauthorized beyond the limit on failed logins", async (t) => {
  for (let attempt = 0; attempt < 12; attempt++) {
    await assert.rejects(login(t, mint("alice", -600)), { code: "unauthorized", message: /expired/ });
  }
  await login(t, mint("alice"));
});

test("a room closes when a token that cannot be renewed expires", async (t) => {
  const room = await (await login(t, mint("carol", 5))).join("expiring");
  const { error } = await new Promise((resolve) => room.on("close", resolve));
  assert.equal(error.code, "unauthorized");
  await assert.rejects(room.broadcast("late"), { code: "unauthorized" });
});

test("each refusal names its own cause", async (t) => {
  const config = loginConfig(t, { messaging: [{ to: { user: "backend" } }] });
  const own = new Node(["--no-web", "--listen", await freeAddress(), "--config", config]);
  t.after(() => own.stop());
  await own.start();
  const as = (sub, policy) => open(t, own.url, { token: sign({ sub }), policy, warning() {} });
  const closed = { message: { rules: [{ decision: false }] } };
  const [ann, bob, backend] = await Promise.all([as("ann"), as("bob"), as("backend", closed)]);
  await Promise.all([ann.ready, bob.ready, backend.ready]);
  const fails = (call, reason, message) => assert.rejects(call, { code: "refused", reason, message });
  for (let round = 0; round < 2; round++)
    await Promise.all([
      fails(ann.send("hyperty://example.org/bob", 1), "other-domain", /not in localhost/),
      fails(ann.request(bob.address, 1), "messaging-rules", /auth\.messaging/),
      fails(ann.sendStream(bob.address, new Blob(["file"])), "messaging-rules", /auth\.messaging/),
      fails(ann.send(backend.address, 1), "policy", /the receiver's policy/),
      fails(backend.send(ann.address, 1), "policy", /this runtime's policy/),
    ]);
});
