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

test("a request that is on its way when the old run gives up its name reaches the next run", async (t) => {
  const old = await node.join(t, { name: "late" });
  old.on("message", (message) => message.reply("old"));
  const next = await open(t, node.url, { name: "late", warning() {} });
  next.on("message", (message) => message.reply("next"));
  let heard = Promise.resolve();
  class SlowSocket extends WebSocket {
    emit(name, ...details) {
      if (name !== "message") return super.emit(name, ...details);
      void heard.then(() => super.emit(name, ...details));
      return true;
    }
  }
  const client = await node.join(t, { WebSocket: SlowSocket });
  await client.request(old.address, 1);
  heard = sleep(1000); // the client learns of the move only then
  const drained = old.drain();
  await sleep(500);
  assert.equal((await client.request(old.address, 2)).value, "next");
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
