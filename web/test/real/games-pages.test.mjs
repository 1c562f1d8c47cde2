// Unordered values and timeouts in real pages.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { sharedNode } from "./clients.mjs";
import { stage } from "./stage.mjs";

const node = sharedNode();
let here;
before(async () => {
  here = await stage();
});
after(() => here.close());

async function enter(t, options) {
  const page = await here.open();
  t.after(() => page.context().close());
  await page.evaluate(
    async ([url, name, options]) => {
      const me = await globalThis.hyroute.connect(url);
      globalThis.room = await me.join(name, options);
      globalThis.got = [];
      globalThis.room.on("message", ({ value }) => globalThis.got.push(value));
    },
    [node.url, t.name, options],
  );
  return page;
}

test("values take an unreliable channel, and the last one arrives although that loses it", async (t) => {
  const [receiver, sender] = [await enter(t), await enter(t)];
  const last = await sender.evaluate(async () => {
    const { send } = RTCDataChannel.prototype;
    let receipts = 0;
    const count = () => receipts++;
    const { createDataChannel } = RTCPeerConnection.prototype;
    RTCPeerConnection.prototype.createDataChannel = function (...args) {
      this.addEventListener("datachannel", ({ channel }) => channel.addEventListener("message", count));
      return createDataChannel.apply(this, args);
    };
    RTCDataChannel.prototype.send = function (data) {
      const unreliable = !this.ordered && this.maxRetransmits === 0;
      if (!unreliable || receipts < 2) send.call(this, data);
    };
    for (let value = 1; ; value++) {
      await globalThis.room.broadcast(value, { latest: true, unordered: true });
      if (receipts >= 2) return value;
      await new Promise((resolve) => setTimeout(resolve, 30));
    }
  });
  await receiver.waitForFunction((last) => globalThis.got.at(-1) === last, last);
  const got = await receiver.evaluate(() => globalThis.got);
  assert.ok(
    got.slice(1).every((value, i) => value > got[i]),
    `got ${got}`,
  );
});

test("a page whose timers are throttled, as in a hidden tab, does not time out", async (t) => {
  const page = await enter(t, { timeout: 4000 });
  const statuses = await page.evaluate(async () => {
    const { setTimeout, room } = globalThis;
    globalThis.setTimeout = (callback) => setTimeout(callback, 60_000);
    const seen = new Set();
    room.on("change", () => seen.add(room.status));
    await new Promise((resolve) => setTimeout(resolve, 12_000));
    return [...seen.add(room.status)];
  });
  assert.deepEqual(statuses, ["joined"]);
});
