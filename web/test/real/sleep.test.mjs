// Deadlines across system sleep. As on macOS and Linux, the wall clock moves, and timers and performance.now do not.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { test } from "node:test";
import Ws from "ws";
import { hyroute, Program } from "../../../internal/testbed/launcher.mjs";
import { collect, sharedNode } from "./clients.mjs";

const hour = 3_600_000;
const node = sharedNode();
const wallClock = Date.now;
let shift = 0;
Date.now = () => wallClock() + shift;

/** A runtime that has talked to a receiver, and has then lost its network. */
async function offlinePair(t) {
  let [online, socket] = [true];
  class WebSocket extends Ws {
    constructor(url, protocol) {
      super(online ? url : `${url}/nothing`, protocol);
      socket = this;
    }
  }
  const [laptop, door] = [await node.join(t, { WebSocket, readyTimeout: hour }), await node.join(t)];
  const got = [];
  door.on("message", ({ value }) => void got.push(value));
  await laptop.send(door.address, "hello");
  online = false;
  socket.terminate();
  await new Promise((resolve) => laptop.on("status", ({ status }) => status === "disconnected" && resolve()));
  const reconnect = () => {
    online = true;
    laptop.networkChanged();
  };
  return { laptop, door, got, reconnect };
}

test("calls fail if their deadline passed in sleep, and nobody gets their messages", async (t) => {
  const { laptop, door, got, reconnect } = await offlinePair(t);
  const [queue, jobs, options] = [randomUUID(), collect(), { deadline: hour }];
  await door.queue(queue).consume(({ value }) => jobs.add(value));
  const stale = Promise.allSettled([
    laptop.send(door.address, "stale", options),
    laptop.request(door.address, "stale", options),
    laptop.queue(queue).send("stale", options),
    laptop.join(randomUUID(), options),
    laptop.register(randomUUID()).ready,
  ]);
  const patient = laptop.send(door.address, "patient", { deadline: 9 * hour });
  await laptop.stats();
  shift += 8 * hour;
  assert.deepEqual(new Set((await stale).map(({ status }) => status)), new Set(["rejected"]));
  reconnect();
  await Promise.all([patient, laptop.queue(queue).send("fresh")]);
  assert.deepEqual([got, await jobs], [["hello", "patient"], ["fresh"]]);
});

test("a message that waited for its Blob during sleep is not sent", async (t) => {
  const me = await node.join(t);
  me.on("message", () => {});
  const sent = me.send(me.address, new Blob(["stale"]), { deadline: hour });
  shift += 8 * hour;
  await assert.rejects(sent, { code: "expired", maybe: false });
});

test("setting the clock back does not extend a deadline", async (t) => {
  const { laptop, door } = await offlinePair(t);
  const sent = laptop.send(door.address, "stale", { deadline: 200 });
  shift -= 8 * hour;
  await assert.rejects(sent, { code: "no-message-node" });
});

test("requests get their replies after a step of the clock of any size", async (t) => {
  // In a process of its own, whose clock does not move.
  const echo = new Program([hyroute, "listen", "--node", node.url, "--name", "echo", "--echo"]);
  t.after(() => echo.kill());
  const me = await node.join(t);
  const losses = [];
  for (const name of ["gap", "reset"]) me.on(name, () => losses.push(name));
  await echo.start();
  const ask = async (value) => (await me.request("hyperty://localhost/echo", value)).value;
  await ask(0);
  for (const days of [200, -200, 2, -20_000, 20_000, 3_000_000, -3_000_000]) {
    shift += days * 24 * hour;
    await me.stats();
    assert.equal(await ask(days), days);
  }
  assert.deepEqual(losses, []);
});
