// A reply holds up nobody, and carries the acknowledgement of its request.
import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { setTimeout as sleep, setImmediate as tick } from "node:timers/promises";
import WebSocket from "ws";
import { collect, sharedNode } from "./clients.mjs";

const node = sharedNode();
const several = (t, count) => Promise.all(Array.from({ length: count }, () => node.join(t)));
const queued = (runtime, count) => until(async () => (await runtime.stats()).waiting === count);
const ignore = () => {};
const relayedFrame = 2;
const deferred = () => {
  const parts = {};
  parts.promise = new Promise((resolve, reject) => Object.assign(parts, { resolve, reject }));
  return parts;
};
const styles = {
  listener: (runtime, handle) => runtime.on("message", handle),
  async loop(runtime, handle) {
    for await (const message of runtime) await handle(message);
  },
};

/** Statistics have no event. */
async function until(condition) {
  while (!(await condition())) await sleep(5);
}

/** A client whose uplink can be frozen, so that it acknowledges nothing. */
async function freezable(t) {
  let held;
  class Socket extends WebSocket {
    send(data) {
      const copy = typeof data === "string" ? data : Buffer.from(data);
      if (held) held.push(() => super.send(copy));
      else super.send(copy);
    }
  }
  const runtime = await node.join(t, { WebSocket: Socket });
  const freeze = () => {
    held = [];
  };
  const thaw = () => {
    const sends = held;
    held = undefined;
    for (const send of sends) send();
  };
  return { runtime, freeze, thaw };
}

const answers = {
  "a reply": (m) => m.reply("answer"),
  "a send": (m, server) => server.send(m.from, "answer"),
  async "progress and a reply"(m) {
    for (const part of [1, 2, 3]) await m.reply(part, { code: 102 });
    await m.reply("answer");
  },
};

for (const [style, serve] of Object.entries(styles)) {
  describe(style, () => {
    for (const call of ["request", "send"]) {
      for (const [name, answer] of Object.entries(answers)) {
        if (style === "loop" && name === "a send") continue; // it waits until the client has the message
        test(`${name} to a ${call} makes the next message wait for no event`, async (t) => {
          const [server, ...clients] = await several(t, 4);
          for (const client of clients) {
            client.on("message", ignore);
            client[call](server.address, "question").catch(ignore);
          }
          await queued(server, clients.length);
          let begun = 0;
          serve(server, (m) => {
            begun++;
            return answer(m, server).catch(ignore);
          });
          await tick();
          assert.equal(begun, clients.length);
        });
      }
    }

    test("a send succeeds only when its receiver has it, and other clients go on meanwhile", async (t) => {
      const [server, other] = await several(t, 2);
      const slow = await freezable(t);
      const results = [];
      const both = collect(2);
      slow.runtime.on("message", ignore);
      for (const number of [1, 2]) slow.runtime.send(server.address, number).catch(ignore);
      await queued(server, 2);
      slow.freeze();
      serve(server, async (m) => {
        if (m.wantsReply) return m.reply("served");
        results.push(
          await server.send(m.from, "voucher").then(
            () => "success",
            ({ code }) => code,
          ),
        );
        both.add();
      });
      for (let i = 0; i < 3; i++) assert.equal((await other.request(server.address, i)).value, "served");
      const failed = style === "loop" ? ["deadlock"] : [];
      assert.deepEqual(results, failed);
      slow.thaw();
      await both;
      assert.equal(results[1], "success");
    });

    test("a send to a client that has left fails", async (t) => {
      const [server, client] = await several(t, 2);
      const result = collect();
      const left = collect();
      server.on("presence", ({ status }) => status !== "live" && left.add());
      client.send(server.address, "question").catch(ignore);
      await queued(server, 1);
      await client.close();
      await left;
      serve(server, (m) => server.send(m.from, "voucher", { deadline: 1500 }).then(result.add, result.add));
      assert.ok((await result)[0] instanceof Error);
    });

    test("a client that takes no answers delays only its own requests, and loses none", async (t) => {
      const [server, other] = await several(t, 2);
      const slow = await freezable(t);
      const numbers = [...Array(40).keys()];
      const asked = numbers.map((n) => slow.runtime.request(server.address, n));
      await queued(server, numbers.length);
      slow.freeze();
      const seen = [];
      serve(server, (m) => {
        if (m.from === slow.runtime.address) seen.push(m.value);
        return m.reply(new Uint8Array(200_000));
      });
      await other.request(server.address, "question");
      assert.ok(seen.length < 10, `${seen.length} answers are in flight`);
      slow.thaw();
      await Promise.all(asked);
      assert.deepEqual(seen, numbers);
    });

    test("a long stream to a client that takes nothing holds up no other", async (t) => {
      const [server, other] = await several(t, 2);
      const slow = await freezable(t);
      const parts = collect(3000);
      const streamed = slow.runtime.request(server.address, 3000, { progress: (m) => parts.add(m.value) });
      await queued(server, 1);
      slow.freeze();
      serve(server, async (m) => {
        for (let n = 0; n < m.value; n++) await m.reply(n, { code: 102 });
        await m.reply("end");
      });
      await other.request(server.address, 0);
      slow.thaw();
      await streamed;
      assert.deepEqual(await parts, [...Array(3000).keys()]);
    });
  });
}

test("a stream that is larger than the receiver's queue waits for it, and loses nothing", async (t) => {
  const [server, client, other] = await several(t, 3);
  let parts = 0;
  const streamed = client.request(server.address, 30, { progress: () => parts++ });
  await queued(server, 1);
  const behind = other.request(server.address, 0);
  await queued(server, 2);
  server.on("message", async (m) => {
    for (let n = 0; n < m.value; n++) await m.reply(new Uint8Array(500_000), { code: 102 });
    await m.reply("end");
  });
  await Promise.all([streamed, behind]);
  assert.equal(parts, 30);
});

test("awaited sends to a reader that pauses are all delivered", async (t) => {
  const [server, client] = await several(t, 2);
  const count = 200;
  const { promise: finished, resolve, reject } = deferred();
  server.on("warning", ({ text }) => reject(new Error(text)));
  server.on("message", (m) => server.send(m.from, new Uint8Array(100_000)).catch(reject));
  let got = 0;
  client.on("message", async () => {
    got++;
    if (got === 1) await sleep(2500); // longer than the server holds back a client's messages
    if (got === count) resolve();
  });
  await Promise.all([finished, ...Array.from({ length: count }, (_, i) => client.send(server.address, i))]);
  assert.equal(got, count);
});

test("a room's answers to a member that takes nothing hold up no other", async (t) => {
  const frozen = await freezable(t);
  const runtimes = [...(await several(t, 2)), frozen.runtime];
  const rooms = [];
  for (const runtime of runtimes) rooms.push(await runtime.join("answers", { directLimit: 16 }));
  const [server, other, slow] = rooms;
  for (let n = 0; n < 10; n++) await slow.send(server.self.id, 300_000);
  await until(async () => (await runtimes[0].stats()).rooms[0].waiting >= 10);
  frozen.freeze();
  const answered = collect();
  other.on("message", answered.add);
  server.on("message", ({ member, value }) => server.send(member, new Uint8Array(value)));
  await other.send(server.self.id, 1);
  await answered;
  assert.equal(server.others.length, 2, "the slow member was removed first");
  frozen.thaw();
});

test("two listeners that flood each other with replies both finish", async (t) => {
  const ends = await several(t, 2);
  const count = 3000;
  const done = collect(2 * count);
  const sent = ends.flatMap((end, i) => Array.from({ length: count }, () => end.send(ends[1 - i].address, 2)));
  await Promise.all(ends.map((end) => queued(end, count)));
  for (const end of ends) end.on("message", (m) => (m.value > 0 ? m.reply(m.value - 1) : done.add()));
  await Promise.all([done, ...sent]);
});

test("a listener with a backlog learns that its reply is too big", async (t) => {
  const [server, client] = await several(t, 2);
  const asked = [1, 2].map((n) => client.request(server.address, n));
  await queued(server, 2);
  server.on("message", (m) => m.reply(new Uint8Array(17 << 20)).catch(({ code }) => m.reply(code)));
  for (const { value } of await Promise.all(asked)) assert.equal(value, "too-big");
});

test("a listener that sends to the sender after other work holds up nobody, even if it is not followed", async (t) => {
  const [server, ...clients] = await several(t, 4);
  // Code that was started outside a listener is attributed to none, like all code after an await in a browser.
  let job = collect();
  (async () => {
    for (;;) {
      const [{ to, done }] = await job;
      job = collect();
      done(server.send(to, "answer"));
    }
  })();
  const finished = collect(clients.length);
  let begun = 0;
  const listener = async (m) => {
    begun++;
    await tick();
    const { outcome } = await new Promise((done) => job.add({ to: m.from, done }));
    finished.add({ outcome, begun });
  };
  for (const client of clients) client.on("message", ignore);
  // The first send shows that the listener awaits it.
  const stop = server.on("message", listener);
  await clients[0].send(server.address, "question");
  stop();
  for (const client of clients.slice(1)) client.send(server.address, "question").catch(ignore);
  await queued(server, 2);
  server.on("message", listener);
  assert.deepEqual((await finished)[1], { outcome: "delivered", begun: 3 });
});

test("a reply that its listener ignores keeps its real result", async (t) => {
  const [server, ...clients] = await several(t, 3);
  for (const client of clients) client.request(server.address, "question").catch(ignore);
  await queued(server, 2);
  const results = collect(2);
  server.on("message", async (m) => {
    await tick();
    m.reply("answer").then(({ outcome }) => results.add(outcome));
  });
  assert.deepEqual(await results, ["delivered", "delivered"]);
});

for (const [style, name, listener] of [
  ["listener", "returns", (m) => m.reply("answer")],
  ["listener", "awaits", async (m) => void (await m.reply("answer"))],
  ["listener", "ignores", (m) => void m.reply("answer")],
  ["loop", "delays", (m) => sleep(5).then(() => m.reply("answer"))],
]) {
  test(`a ${style} that ${name} its reply acknowledges the request in the same frame`, async (t) => {
    let frames = 0;
    class Counting extends WebSocket {
      send(data) {
        if (typeof data !== "string" && new Uint8Array(data)[0] === relayedFrame) frames++;
        super.send(data);
      }
    }
    const server = await node.join(t, { WebSocket: Counting, direct: false });
    const client = await node.join(t, { direct: false });
    styles[style](server, listener);
    const idle = async (runtime) => (await runtime.stats()).sessions.every(({ unacknowledged }) => !unacknowledged);
    // The first contact and PINGs cost more, so the cheapest request counts.
    const costs = [];
    for (let n = 0; n < 10; n++) {
      frames = 0;
      await client.request(server.address, n);
      await until(async () => (await idle(server)) && (await idle(client)));
      costs.push(frames);
    }
    assert.equal(Math.min(...costs), 1);
  });
}

test("a loop acknowledges a request that it has yet to answer", async (t) => {
  const [server, client] = await several(t, 2);
  const asked = client.request(server.address, "question");
  const { value: request } = await server[Symbol.asyncIterator]().next();
  await until(async () => (await client.stats()).sessions.some(({ acknowledged }) => acknowledged > 0));
  await Promise.all([request.reply("answer"), asked]);
});

const greetings = {
  "an awaited send": (server, to) => server.send(to, "working"),
  "an ignored send": (server, to) => void server.send(to, "working").catch(ignore),
};
for (const [name, greet] of Object.entries(greetings)) {
  test(`after ${name}, a listener's calls still run one at a time`, async (t) => {
    const [server, ...clients] = await several(t, 6);
    for (const client of clients) client.on("message", ignore);
    const sent = clients.map((client) => client.send(server.address, "deposit"));
    await queued(server, clients.length);
    let balance = 0;
    server.on("message", async ({ from }) => {
      await greet(server, from);
      const before = balance;
      await sleep(20);
      balance = before + 1;
    });
    await Promise.all(sent);
    assert.equal(balance, clients.length);
  });
}
