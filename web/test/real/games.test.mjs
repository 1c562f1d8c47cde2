// The guide's program, and a member's timeout, against a real node.
import assert from "node:assert/strict";
import { EventEmitter, once } from "node:events";
import { test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import { until } from "../../../internal/testbed/until.mjs";
import { sharedNode } from "./clients.mjs";
import { examples } from "./doc-examples.mjs";

const node = sharedNode();

test("the program in docs/games.md", async (t) => {
  const [source] = examples("games.md", "js", new URL(node.url).port);
  const program = source.replace('"hyroute"', JSON.stringify(import.meta.resolve("hyroute")));
  const { play } = await import(`data:text/javascript,${encodeURIComponent(program)}`);
  async function enter(name) {
    const screen = new EventEmitter();
    let shown;
    const player = await play(name, (world) => {
      shown = world;
      screen.emit("draw");
    });
    t.after(player.quit);
    const sees = async (world) => {
      while (!isDeepStrictEqual(shown, world)) await once(screen, "draw");
    };
    return { ...player, sees };
  }
  const a = await enter("a");
  a.move([1, 2]);
  const grabs = setInterval(() => a.grab("gold"), 50); // a new node has no host yet
  t.after(() => clearInterval(grabs));
  await a.sees({ positions: { a: [1, 2] }, coins: { gold: "a" } });
  clearInterval(grabs);
  const b = await enter("b");
  await b.sees({ positions: { a: [1, 2] }, coins: { gold: "a" } });
  await a.quit();
  await b.sees({ positions: {}, coins: { gold: "a" } });
  const c = await enter("c");
  for (let x = 0; x <= 100; x++) c.move([x, 0]);
  c.grab("gold");
  c.grab("silver");
  for (const player of [b, c]) await player.sees({ positions: { c: [100, 0] }, coins: { gold: "a", silver: "c" } });
});

test("a frozen member knows at once that it has timed out, and returns as the last", async (t) => {
  const first = await (await node.join(t)).join(t.name, { timeout: 1000 });
  const second = await (await node.join(t)).join(t.name);
  let reason;
  second.on("leave", (member) => {
    reason = member.reason;
  });
  // A node that is itself starved excuses the silence.
  while (first.members[0].id === first.self.id) {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2000);
    assert.equal(first.status, "reconnecting");
    await until(first, "change", () => first.status === "joined");
  }
  await until(second, "leave", () => reason);
  assert.equal(reason, "lost");
});

test("a timeout in seconds, and an unordered value without a key, are refused", async (t) => {
  const me = await node.join(t);
  await assert.rejects(me.join("seconds", { timeout: 3 }), { code: "bad-option", message: /1000 milliseconds/ });
  const room = await me.join(t.name);
  await assert.rejects(room.broadcast(1, { unordered: true }), { code: "bad-option", message: /latest/ });
});
