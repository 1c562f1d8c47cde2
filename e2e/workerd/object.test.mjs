// HyrouteObject on workerd. The tests run concurrently, because several wait for the platform's 10 s of idleness.
import assert from "node:assert/strict";
import { createHmac, randomBytes } from "node:crypto";
import { once } from "node:events";
import { get } from "node:http";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { collect } from "../../web/test/real/clients.mjs";
import { build, defaultConfig, deploy, secret, WebSocket } from "./deployment.mjs";

const probe = build("e2e/workerd/probe.wrangler.json");
const address = (name) => `hyperty://localhost/${name}`;
const patient = { deadline: 120_000, timeout: 120_000 };
const ask = async (me, value, name = "object-a") => (await me.request(address(name), value, patient)).value;
const identify = { do: "identify" };
const mac = (text) => createHmac("sha256", secret).update(text).digest("base64url");

async function start(t, options) {
  const site = await deploy(probe, options);
  t.after(site.stop);
  site.post = async (path, value) => {
    const init = { method: "POST", body: JSON.stringify(value), headers: { connection: "close" } };
    return (await fetch(`${site.workerUrl}/${path}`, init)).json();
  };
  return site;
}

function receive(me, count) {
  const values = collect(count);
  me.on("message", ({ value }) => values.add(value));
  return values;
}

/** Collects the events that tell a client that its peer restarted or lost something. */
function watch(me, names = ["reset", "gap"]) {
  const seen = [];
  for (const name of names) me.on(name, () => seen.push(name));
  return seen;
}

/** Leaves an object idle until another instance answers. */
async function askAfterHibernation(me, { name, instance }) {
  for (let idle = 13_000; ; idle += 5000) {
    await sleep(idle);
    const answer = await ask(me, identify, name);
    if (answer.instance !== instance) return answer;
  }
}

function token(sub) {
  const parts = [{ alg: "HS256" }, { sub, exp: Math.floor(Date.now() / 1000) + 3600 }];
  const text = parts.map((part) => Buffer.from(JSON.stringify(part)).toString("base64url")).join(".");
  return `${text}.${mac(text)}`;
}

describe("HyrouteObject", { concurrency: 6 }, () => {
  // This test starts first, because it may wait a minute for a retry.
  it("is restarted by its alarm to send and expire stored messages", async (t) => {
    const site = await start(t);
    await site.post("object-a", identify);
    await site.node.kill();
    const large = "x".repeat(3_000_000);
    await site.post("object-a", { do: "post", to: address("bob"), value: large, ...patient });
    await site.post("object-a", { do: "post", to: address("nobody"), value: "brief", deadline: 3000 });
    await site.post("object-a", { do: "evict" });
    await site.node.start();
    assert.ok((await receive(await site.client({ name: "bob" })))[0] === large);
    await site.workerd.prints(/brief was rejected/);
  });

  it("writes 3 rows for a lone request and its reply", async (t) => {
    const site = await start(t);
    const takeRows = () => site.post("rows", {});
    const me = await site.client();
    let { instance } = await ask(me, identify);
    // On a busy machine, a late acknowledgement costs another row, so each case may take several tries.
    const assertCost = async (prepare, woke) => {
      const expected = { rows: ["state", "setAlarm", "state"], woke };
      for (let tries = 1; ; tries++) {
        const [sender, before] = [await prepare(tries), instance];
        await takeRows();
        ({ instance } = await ask(sender, identify));
        await sleep(2500);
        const seen = { rows: await takeRows(), woke: instance !== before };
        if (isDeepStrictEqual(seen, expected) || tries === 8) return assert.deepEqual(seen, expected);
      }
    };
    await assertCost(() => sleep(2500, me), false);
    await assertCost(() => site.client(), false);
    await assertCost((tries) => sleep(10_000 + 1000 * tries, me), true);
  });

  for (const date of ["2024-04-03", probe.config.compatibility_date]) {
    it(`hibernates unnoticed, and still knows its senders (${date})`, async (t) => {
      const auth = `auth: { anonymous: false, jwt: { secret: ${secret} } }`;
      const site = await start(t, { date, config: (url) => defaultConfig(url) + auth });
      const offers = [];
      class Watching extends WebSocket {
        emit(name, ...values) {
          if (name === "message" && !values[1] && values[0].includes('/keys"')) offers.push(String(values[0]));
          return super.emit(name, ...values);
        }
      }
      const join = (name) => site.client({ name, token: token(name), encryption: "require", WebSocket: Watching });
      const [alice, bob] = await Promise.all(["alice", "bob"].map(join));
      const before = await ask(alice, identify);
      await ask(bob, "hello");
      await ask(bob, { do: "post", to: address("carol"), value: "waited", deadline: 3_600_000 });
      const events = [alice, bob].map((me) => watch(me, ["reset", "gap", "presence"]));
      const after = await askAfterHibernation(alice, before);
      assert.deepEqual(after, { ...before, user: "alice", instance: after.instance });
      const toBob = receive(bob);
      await ask(alice, { do: "tell", to: bob.address, value: "awake" });
      assert.deepEqual(await toBob, ["awake"]);
      assert.deepEqual(await receive(await site.client({ name: "carol", token: token("carol") })), ["waited"]);
      assert.deepEqual(events, [[], []]);
      assert.deepEqual(offers, [], "it kept its keys");
    });

    it(`makes one runtime for fifty first requests, and carries 1 B to 16 MiB (${date})`, async (t) => {
      const site = await start(t, { date });
      const me = await site.client();
      const received = receive(me, 50);
      const tell = (_, value) => site.post(`object-a${value % 2 ? "?rpc" : ""}`, { do: "tell", to: me.address, value });
      const answers = await Promise.all(Array.from({ length: 50 }, tell));
      for (const answer of answers) assert.deepEqual(answer, { ...answers[0], name: "object-a", starts: 1 });
      assert.equal(new Set(await received).size, 50);
      for (const size of [1, 60_001, 2 ** 20, 2 ** 24]) {
        const bytes = randomBytes(size);
        assert.ok(bytes.equals(await ask(me, bytes)), `${size} bytes`);
      }
      assert.deepEqual(await ask(me, new Map([[1, Uint8Array.of(2)]])), new Map([[1, Uint8Array.of(2)]]));
      const options = { ...patient, domain: "localhost" };
      const oneShots = [1, 2, 3].map((value) => site.post("", { to: address("object-a"), value, options }));
      assert.deepEqual(await Promise.all(oneShots), [1, 2, 3]);
      assert.doesNotMatch(site.workerd.output, /different request|uncaught|hyroute:/i);
    });
  }

  it("wakes through every node of a cluster, and outlives the node that dialled it", async (t) => {
    const site = await start(t, { nodeCount: 3 });
    const clients = await Promise.all(site.urls.map((url) => site.client({}, url)));
    const names = Array.from({ length: 9 }, (_, i) => `object-${i}`);
    const askAll = (me) => Promise.all(names.map((name) => ask(me, identify, name)));
    const [before, ...others] = await Promise.all(clients.map(askAll));
    const urls = (answers) => answers.map(({ url }) => url);
    for (const answers of others) assert.deepEqual(urls(answers), urls(before));
    const events = watch(clients[1]);
    await askAfterHibernation(clients[1], before[0]);
    await site.node.kill();
    assert.deepEqual([urls(await askAll(clients[1])), events], [urls(before), []]);
    const received = receive(clients[2]);
    await site.post("object-new", { do: "post", to: clients[2].address, value: "first", ...patient });
    assert.deepEqual(await received, ["first"]);
  });

  it("lets handlers wait for responses, throw, and use WebSockets of their own", async (t) => {
    const site = await start(t);
    const me = await site.client({ name: "settings" });
    me.on("message", (message) => message.reply("blue"));
    assert.equal(await ask(me, { do: "consult", to: me.address }, "object-asking"), "blue");
    assert.equal((await ask(me, identify, "object-failing")).starts, 2);
    await site.workerd.prints(/onStart fails on purpose/);
    const failing = me.send(address("object-a"), { do: "fail" }, { deadline: patient.deadline });
    await assert.rejects(failing, { code: "listener-failed" });
    await site.workerd.prints(/onMessage fails on purpose/);
    const socket = new WebSocket(`${site.workerUrl}/object-a`);
    await once(socket, "open");
    socket.send("hello");
    assert.equal(String((await once(socket, "message"))[0]), "hello to 1");
    socket.terminate();
    assert.equal(await ask(me, "still here"), "still here");
  });

  it("leaves the alarm and deleteAll to the application, and can be destroyed", async (t) => {
    const site = await start(t);
    const me = await site.client();
    const [reminder, events] = [receive(me), watch(me)];
    await ask(me, { do: "remind", after: 1 });
    assert.deepEqual(await reminder, ["reminder"]);
    await ask(me, { do: "remind", after: 3_600_000 });
    const { url, alarm } = await ask(me, identify);
    assert.ok(alarm > Date.now() + 3_000_000);
    await ask(me, { do: "clear" });
    await site.post("object-a", { do: "evict" });
    const cleared = await ask(me, identify);
    assert.deepEqual([cleared.url, cleared.alarm, events], [url, null, []]);
    assert.equal(await site.post("object-a", { do: "destroy" }), null);
    assert.notEqual((await ask(await site.client(), identify)).url, url);
  });

  it("runs RPC methods after onStart, and its own calls at once", async (t) => {
    const site = await start(t);
    const askReady = () => site.post("object-slow?rpc", { do: "ready" });
    for (let run = 0; run < 2; run++) {
      for (const answer of await Promise.all([askReady(), askReady(), askReady()])) {
        assert.deepEqual(answer, { ready: true, starts: 1 });
      }
      await site.post("object-slow?rpc", { do: "evict" });
    }
    assert.match((await site.post("object-failing?rpc", { do: "ready" })).error, /onStart fails on purpose/);
    assert.deepEqual(await site.post("object-failing?rpc", { do: "ready" }), { ready: true, starts: 2 });
  });

  for (const [guess, vars] of [
    ["right", {}],
    ["wrong", { HYROUTE_DOMAIN: "example.org" }],
  ]) {
    it(`works before it has ever seen its node, with the ${guess} domain`, async (t) => {
      const site = await start(t, { vars });
      await site.node.kill();
      await site.post("object-a", { do: "post", to: address("bob"), value: "early", ...patient });
      await site.post("object-a?rpc", { do: "remind", to: address("bob"), after: 1000 });
      await site.post("object-a", { do: "evict" });
      await site.workerd.prints(/alarm of object-a/);
      await sleep(2000); // long enough for the runtime to fall idle, while the alarm handler awaits its message
      await site.node.start();
      const bob = await site.client({ name: "bob" });
      if (guess === "right") assert.deepEqual(await receive(bob, 2), ["early", "reminder"]);
      else await site.workerd.prints(/early was rejected/);
      assert.match((await ask(bob, identify)).url, /^runtime:\/\/localhost\//);
    });
  }

  it("keeps its messages when the application rolls back, and can be destroyed by a message", async (t) => {
    const site = await start(t);
    const me = await site.client();
    const events = watch(me);
    await ask(me, { do: "rollBack", to: address("bob") });
    await site.post("object-a", { do: "evict" });
    const values = await receive(await site.client({ name: "bob" }), 2);
    assert.deepEqual([values.map(({ length }) => length), events], [[100_000, 5], []]);
    assert.equal(await ask(me, { do: "leave" }), "bye");
    await site.workerd.prints(/0 tables are left/);
  });

  it("fails by the deadline while the worker is down, and continues after both have restarted", async (t) => {
    const site = await start(t);
    const me = await site.client();
    const { url } = await ask(me, identify);
    const events = watch(me);
    await site.workerd.kill();
    await me.explain(address("object-b"));
    for (const name of ["object-a", "object-b"]) {
      await assert.rejects(me.send(address(name), "lost", { deadline: 1000 }), {
        code: /^(no-such-runtime|no-answer)$/,
        maybe: false,
      });
    }
    await site.node.prints(/cannot connect a worker's object/);
    const pending = ask(me, identify);
    await site.node.kill();
    await Promise.all([site.node.start(), site.workerd.start()]);
    assert.deepEqual([(await pending).url, events], [url, []]);
  });

  it("keeps its sessions when many peers come and go, and uses queues", async (t) => {
    const site = await start(t);
    const me = await site.client();
    const jobs = collect();
    await me.queue("jobs").consume(({ value }) => jobs.add(value));
    await ask(me, { do: "enqueue", queue: "jobs", value: 7 });
    assert.deepEqual(await jobs, [7]);
    const events = watch(me);
    const renewed = new Promise((resolve) => me.on("presence", resolve));
    for (let value = 0; value < 260; value++) {
      const visitor = await site.client();
      assert.equal(await ask(visitor, value), value);
      await visitor.close();
    }
    await renewed;
    assert.deepEqual([await ask(me, "still here"), events], ["still here", []]);
  });

  it("names the cause when the secret or the name is wrong", async (t) => {
    const site = await start(t, { vars: { HYROUTE_SECRET: "another secret" } });
    assert.match((await site.post("object-a", identify)).error, /secret differs/);
    assert.match((await site.post("stranger", identify)).error, /matches nothing in the node's workers/);
    await assert.rejects((await site.client()).send(address("object-a"), "hello", { deadline: 500 }));
    await site.node.prints(/HYROUTE_SECRET differs/);
  });

  it("accepts a signed dial once, and only while it is recent", async (t) => {
    const site = await start(t);
    const dial = async (time) => {
      const signature = mac(`hyroute dial\nlocalhost\nobject-a\n${time}\nonce`);
      const authorization = `Hyroute domain=localhost&name=object-a&time=${time}&nonce=once&signature=${signature}`;
      const upgrade = { connection: "upgrade", upgrade: "websocket", "sec-websocket-version": 13 };
      const request = get(site.workerUrl, { headers: { authorization, ...upgrade, "sec-websocket-key": "key" } });
      const [response] = await Promise.race([once(request, "response"), once(request, "upgrade")]);
      response.socket.destroy();
      return response.statusCode;
    };
    const now = Math.floor(Date.now() / 1000);
    assert.deepEqual([await dial(now - 600), await dial(now), await dial(now)], [403, 101, 403]);
  });
});
