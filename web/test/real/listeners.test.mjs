import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { setImmediate as tick, setTimeout as work } from "node:timers/promises";
import { collect, sharedNode } from "./clients.mjs";

const node = sharedNode();
const several = (t, count) => Promise.all(Array.from({ length: count }, () => node.join(t)));
const styles = {
  listener: (runtime, handle) => runtime.on("message", handle),
  async loop(runtime, handle) {
    for await (const message of runtime) await handle(message);
  },
};

for (const earlier of [0, 3]) {
  test(`plain functions that return a promise after ${earlier} other calls fail with deadlock`, async (t) => {
    const ends = await several(t, 2);
    const [started, failed] = [collect(2), collect()];
    for (const [i, end] of ends.entries()) {
      const ask = async () => {
        started.add();
        await started;
        await work(1);
        await end.request(ends[1 - i].address, "question", { timeout: 3_600_000 }).catch(failed.add);
      };
      end.on("message", (m) => (m.value === "start" ? ask() : m.wantsReply && void m.reply("answer")));
      for (let n = 0; n < earlier; n++) await end.send(end.address, "other");
    }
    const sent = ends.map((end) => end.send(end.address, "start"));
    assert.equal((await failed)[0].code, "deadlock");
    await Promise.all(sent);
  });
}

for (const [style, serve] of Object.entries(styles)) {
  describe(style, { concurrency: true }, () => {
    test("crossing requests with awaited replies are all answered", async (t) => {
      const [a, b] = await several(t, 2);
      const replied = collect(6);
      for (const end of [a, b]) serve(end, async (m) => replied.add(await m.reply(m.value)));
      const answers = await Promise.all([0, 1, 2].flatMap((n) => [a.request(b.address, n), b.request(a.address, n)]));
      assert.deepEqual(
        answers.map((m) => m.value),
        [0, 0, 1, 1, 2, 2],
      );
      await replied;
    });

    test("a reply that nobody reads yet holds up no other client, and arrives later", async (t) => {
      const [server, deaf, other] = await several(t, 3);
      const replies = collect(2);
      serve(server, async (m) => replies.add(await m.reply("thanks")));
      await deaf.send(server.address, "hello");
      assert.equal((await other.request(server.address, "question")).value, "thanks");
      const [early] = await replies;
      assert.equal(early.outcome, "taken");
      assert.equal((await deaf[Symbol.asyncIterator]().next()).value.value, "thanks");
      assert.equal((await early.final).outcome, "delivered");
    });

    for (const size of [1, 2, 3]) {
      test(`awaited sends go round a ring of ${size}`, async (t) => {
        const [client, ...ring] = await several(t, size + 1);
        const done = collect(7 * size);
        for (const [i, end] of ring.entries()) {
          serve(end, async (m) => {
            if (m.value > 0) for (const _ of [1, 2]) await end.send(ring[(i + 1) % size].address, m.value - 1);
            done.add(m.value);
          });
        }
        await Promise.all(ring.map((end) => client.send(end.address, 2)));
        assert.equal((await done).filter((n) => n === 0).length, 4 * size);
      });

      test(`requests round a ring of ${size} fail with deadlock and name the ring`, async (t) => {
        const [client, helper, ...ring] = await several(t, size + 2);
        helper.on("message", () => {});
        for (const [i, end] of ring.entries()) {
          serve(end, async (m) => {
            if (m.value === size) return;
            await end.send(helper.address, "an earlier await");
            const result = await end
              .request(ring[(i + 1) % size].address, m.value + 1, { timeout: 60_000 })
              .catch(({ code, message }) => ({ value: { code, message } }));
            m.reply(result.value).catch(() => {});
          });
        }
        const { value } = await client.request(ring[0].address, 0);
        assert.equal(value.code, "deadlock");
        for (const end of ring) assert.ok(value.message.includes(`${end.address} ->`), value.message);
      });
    }

    test("requests that follow a wait for something else fail with deadlock", async (t) => {
      const ends = await several(t, 2);
      const [started, failed] = [collect(2), collect()];
      for (const [i, end] of ends.entries()) {
        serve(end, async (m) => {
          if (m.wantsReply) return void m.reply("answer").catch(() => {});
          started.add();
          await started;
          await work(1);
          await end.request(ends[1 - i].address, "question", { timeout: 3_600_000 }).catch(failed.add);
        });
      }
      const sent = ends.map((end) => end.send(end.address, "start"));
      assert.equal((await failed)[0].code, "deadlock");
      await Promise.all(sent);
    });

    test("slow listeners that overlap the main program's requests are no deadlock", async (t) => {
      const [a, b, client] = await several(t, 3);
      const busy = collect(2);
      for (const end of [a, b]) {
        serve(end, async (m) => {
          if (m.wantsReply) return void m.reply("ok").catch(() => {});
          busy.add();
          await work(1800);
        });
      }
      const slow = [a, b].map((end) => client.send(end.address, "slow"));
      await busy;
      const [first, second] = await Promise.all([a.request(b.address, 1), b.request(a.address, 1), ...slow]);
      assert.deepEqual([first.value, second.value], ["ok", "ok"]);
    });
  });
}

test("awaited sends go round a ring of loops that read through a generator", async (t) => {
  const ends = await several(t, 2);
  const done = collect(6);
  async function* passOn(messages) {
    for await (const message of messages) yield message;
  }
  for (const [i, end] of ends.entries()) {
    styles.loop(passOn(end), async (m) => {
      await work(1);
      if (m.value > 0) for (const _ of [1, 2]) await end.send(ends[1 - i].address, m.value - 1);
      done.add(m.value);
    });
  }
  await Promise.all(ends.map((end) => end.send(end.address, 1)));
  assert.equal((await done).filter((n) => n === 0).length, 4);
});

test("requesters that left hold up no other client, and their lost replies are warnings", async (t) => {
  const lost = collect(20);
  const server = await node.join(t, { warning: lost.add });
  const [leaver, other] = await several(t, 2);
  const [arrived, left] = [collect(), collect()];
  server.on("message", async (m) => {
    arrived.add();
    await left;
    await m.reply("answer");
  });
  const marker = server.register("marker", () => {});
  await marker.ready;
  for (let i = 0; i < 20; i++) leaver.request(server.address, i).catch(() => {});
  await arrived;
  await leaver.send(marker.address, "after the requests");
  const answer = other.request(server.address, "question");
  await leaver.close();
  left.add();
  assert.equal((await answer).value, "answer");
  await other.send(marker.address, "after the response");
  await server.close();
  assert.deepEqual(new Set((await lost).map((warning) => warning.code)), new Set(["undelivered"]));
});

test("a listener can ask its requester back, reply, and close", async (t) => {
  const [a, b] = await several(t, 2);
  a.on("message", (m) => void m.reply(20).catch(() => {}));
  b.on("message", async (m) => {
    await m.reply((await b.request(m.from, "base")).value + m.value);
    await b.close();
  });
  assert.equal((await a.request(b.address, 1)).value, 21);
});

test("a message whose listener closes the runtime counts as delivered", async (t) => {
  const [a, b] = await several(t, 2);
  b.on("message", () => b.close());
  assert.equal((await a.send(b.address, "quit")).outcome, "delivered");
});

test("closing while a listener awaits its reply is not reported as a failure", async (t) => {
  const warnings = [];
  const me = await node.join(t, { warning: (warning) => warnings.push(warning) });
  const closed = collect();
  me.on("message", (m) => {
    const reply = m.reply("unread");
    closed.add(me.close());
    return reply;
  });
  await (await node.join(t)).send(me.address, "hello");
  await Promise.all(await closed);
  assert.deepEqual(warnings, []);
});

test("closing an endpoint refuses its queued messages and leaves the session working", async (t) => {
  const [a, b] = await several(t, 2);
  const [started, finish] = [collect(), collect()];
  b.on("message", () => {});
  const room = b.register("room", () => {
    started.add();
    return finish;
  });
  await room.ready;
  const [running, queued] = [1, 2].map((n) => a.send(room.address, n));
  await started;
  await a.send(b.address, "passes the busy endpoint");
  room.close();
  await assert.rejects(queued, { code: "no-listener", maybe: false });
  finish.add();
  assert.equal((await running).outcome, "delivered");
});

test("concurrency runs senders in parallel, up to the limit, each in order", async (t) => {
  const [server, ...clients] = await several(t, 4);
  const seen = new Map(clients.map((client) => [client.address, []]));
  const running = [];
  const two = collect(2);
  let overlaps = 0;
  server.on(
    "message",
    async (m) => {
      if (running.includes(m.from) || running.length === 2) overlaps++;
      running.push(m.from);
      two.add();
      await two;
      await tick();
      seen.get(m.from).push(m.value);
      running.splice(running.indexOf(m.from), 1);
    },
    { concurrency: 2 },
  );
  const numbers = [...Array(50).keys()];
  await Promise.all(clients.flatMap((client) => numbers.map((n) => client.send(server.address, n))));
  assert.deepEqual([overlaps, ...seen.values()], [0, numbers, numbers, numbers]);
  for (const concurrency of [0, 1.5, "2", NaN])
    assert.throws(() => server.register("x", () => {}, { concurrency }), { code: "bad-option" });
});
