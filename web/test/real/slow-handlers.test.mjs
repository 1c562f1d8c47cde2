// A handler that holds up messages for seconds gets one warning.
import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { collect, sharedNode } from "./clients.mjs";

const node = sharedNode();
const ignore = () => {};

/** A runtime whose `slow-handler` warnings are collected, and a handler that hangs until the test ends. */
async function watched(t) {
  const texts = [];
  const warned = collect();
  const released = collect();
  t.after(() => released.add());
  const warning = ({ code, text }) => {
    if (code !== "slow-handler") return;
    texts.push(text);
    warned.add(text);
  };
  const [me, other] = await Promise.all([node.join(t, { warning }), node.join(t)]);
  return { me, other, texts, warned, hang: () => released };
}

function sendTwo(from, to) {
  for (const n of [1, 2]) from.send(to, n).catch(ignore);
}

describe("a hanging handler", { concurrency: true }, () => {
  const cases = {
    async listener({ me, other, hang }) {
      me.on("message", hang);
      sendTwo(other, me.address);
      return me.address;
    },
    async "listener with concurrency"({ me, other, hang }) {
      me.on("message", hang, { concurrency: 4 });
      sendTwo(other, me.address);
      return me.address;
    },
    async loop({ me, other, hang }) {
      (async () => {
        for await (const _ of me) await hang();
      })();
      sendTwo(other, me.address);
      return me.address;
    },
    async room({ me, other, hang }) {
      (await me.join("stuck")).on("message", hang);
      const room = await other.join("stuck");
      for (const n of [1, 2]) await room.broadcast(n);
      return "stuck";
    },
    async topic({ me, other, hang }) {
      await me.topic("news").subscribe(hang);
      for (const n of [1, 2]) await other.topic("news").publish(n);
      return "news";
    },
  };
  for (const [name, start] of Object.entries(cases)) {
    test(`of a ${name} is named in a warning`, async (t) => {
      const setup = await watched(t);
      const subject = await start(setup);
      const [text] = await setup.warned;
      assert.ok(text.includes(subject), text);
      assert.match(text, /without awaiting/);
    });
  }

  test("is not reported twice, nor with nothing behind it, nor for the jobs of a queue", async (t) => {
    const { me, other, texts, hang } = await watched(t);
    const [lone, stuck] = ["lone", "stuck"].map((name) => me.register(name, hang));
    await Promise.all([lone.ready, stuck.ready, me.queue("jobs").consume(hang)]);
    (await me.join("quiet")).on("message", hang);
    await (await other.join("quiet")).broadcast(1);
    for (const n of [1, 2]) await other.queue("jobs").send(n);
    other.send(lone.address, 1).catch(ignore);
    // Two warnings of other runtimes, one after the other, take longer than any of this one.
    for (const _ of [1, 2]) {
      sendTwo(other, stuck.address);
      const later = await watched(t);
      await cases.listener(later);
      await later.warned;
    }
    assert.equal(texts.length, 1, texts.join("\n"));
    assert.ok(texts[0].includes(stuck.address));
  });
});
