// The details of `drain`. node/internal/tests/deploytest has each kind of work, and e2e/guides has a deploy under load.
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import WebSocket from "ws";
import { fileStore } from "../../dist/node.js";
import { collect, open, sharedNode } from "./clients.mjs";

const node = sharedNode();

/** Drains a backend while it handles one request and another waits. Returns the promises of both answers. */
async function drainBusy(t, old) {
  const [started, gate] = [collect(), collect()];
  old.on("message", async (message) => {
    started.add();
    await gate;
    await message.reply("old");
  });
  const client = await node.join(t);
  const answers = [1, 2].map(async (value) => (await client.request(old.address, value)).value);
  await started;
  while ((await old.stats()).waiting === 0) await sleep(10);
  const drained = old.drain();
  gate.add();
  await drained;
  return answers;
}

/** Returns a WebSocket class for which sending and closing, or else receiving, each take `delay()` ms. */
function slowSocket(direction, delay) {
  let previous = Promise.resolve();
  const later = (action) => {
    previous = Promise.all([previous, sleep(delay())]).then(action);
  };
  return class extends WebSocket {
    send(...details) {
      if (direction === "up") later(() => super.send(...details));
      else super.send(...details);
    }
    close(...details) {
      later(() => super.close(...details));
    }
    emit(name, ...details) {
      if (direction === "up" || name !== "message") return super.emit(name, ...details);
      later(() => super.emit(name, ...details));
      return true;
    }
  };
}

// Each client asks at its own moment, before it learns of the move. No request may reach a run that has closed.
test("the requests of clients on slow links reach the next run", async (t) => {
  let delay = 0;
  const old = await node.join(t, { name: "late", WebSocket: slowSocket("up", () => delay / 5) });
  old.on("message", (message) => message.reply("old"));
  const next = await open(t, node.url, { name: "late", warning() {} });
  next.on("message", (message) => message.reply("next"));
  const join = () => node.join(t, { WebSocket: slowSocket("down", () => delay) });
  const clients = await Promise.all(Array.from({ length: 8 }, join));
  await Promise.all(clients.map((client) => client.request(old.address, "first contact")));
  delay = 1500;
  const drained = old.drain();
  const answers = clients.map(async (client, n) => {
    await sleep(200 * (n + 1));
    return (await client.request(old.address, n)).value;
  });
  await sleep(delay).then(() => (delay = 0));
  assert.deepEqual(await Promise.all(answers), Array(8).fill("next"));
  await drained;
});

test("a response that follows its listener, and needs a local request, is waited for", async (t) => {
  const [old, client] = [await node.join(t), await node.join(t)];
  const [started, gate] = [collect(), collect()];
  const lookup = old.register("drain-lookup", (message) => message.reply("helped"));
  old.on("message", (message) => {
    started.add();
    void gate.then(async () => message.reply((await old.request(lookup.address, 0)).value));
  });
  const answer = client.request(old.address, 0);
  await started;
  const drained = old.drain();
  await sleep(100); // without the wait, the runtime would be closing by now
  gate.add();
  assert.equal((await answer).value, "helped");
  await drained;
});

test("with a store, the waiting request stays for the next run", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "hyroute-"));
  const answers = await drainBusy(t, await node.join(t, { name: "stored", store: fileStore(folder) }));
  const next = await node.join(t, { name: "stored", store: fileStore(folder) });
  t.after(() => rmSync(folder, { recursive: true }));
  next.on("message", (message) => message.reply("next"));
  assert.deepEqual(await Promise.all(answers), ["old", "next"]);
});

test("a quiet client forgets the old run while that is still connected", async (t) => {
  const old = await node.join(t, { name: "quiet" });
  old.on("message", (message) => message.reply("old"));
  const told = collect();
  const watch = (line) => {
    if (/registration-notified.*quiet/.test(line)) told.add();
  };
  const client = await node.join(t, { trace: watch });
  await client.request(old.address, 1);
  const drained = old.drain().then(() => "closed");
  assert.equal(await Promise.race([told.then(() => "told"), drained]), "told");
  await drained;
});
