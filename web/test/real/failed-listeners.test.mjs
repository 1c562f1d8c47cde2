// A listener that does not finish fails its sender, and a loss that nobody handles is printed.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as tick } from "node:timers/promises";
import { collect, sharedNode } from "./clients.mjs";

const node = sharedNode(["--api"]);
const secret = "the password is wrong";
const failing = {
  throws() {
    throw new Error(secret);
  },
  async rejects() {
    await tick();
    throw new Error(secret);
  },
};

function isFailure({ code, maybe, message }) {
  assert.deepEqual([code, maybe, message.includes(secret)], ["listener-failed", true, false]);
  return true;
}

for (const [name, fail] of Object.entries(failing)) {
  test(`a listener that ${name} fails each kind of sender, and gets the next message`, async (t) => {
    t.mock.method(console, "error", () => {});
    const [shop, customer] = [await node.join(t, { name }), await node.join(t)];
    shop.on("message", async () => {});
    shop.on("message", ({ value }) => value === "bad" && fail());
    for (const sender of [customer, shop]) {
      await assert.rejects(sender.send(shop.address, "bad"), isFailure);
      await assert.rejects(sender.request(shop.address, "bad", { timeout: 3_600_000 }), isFailure);
      assert.equal((await sender.send(shop.address, "good")).outcome, "delivered");
    }
    for (const route of ["send", "request"]) {
      const url = new URL(`/api/v1/${route}/${name}`, node.url.replace(/^ws/, "http"));
      const response = await fetch(url, { method: "POST", body: "bad" });
      const text = await response.text();
      assert.deepEqual([response.status, text.includes("listener-failed"), text.includes(secret)], [502, true, false]);
    }
  });
}

test("a response stands if its listener throws afterwards", async (t) => {
  t.mock.method(console, "error", () => {});
  const [shop, customer] = [await node.join(t), await node.join(t)];
  shop.on("message", (message) => {
    void message.reply("placed");
    failing.throws();
  });
  assert.equal((await customer.request(shop.address, "order")).value, "placed");
});

test("closing waits a moment for a listener, and then fails its sender", async (t) => {
  const [shop, ...customers] = await Promise.all([node.join(t, { concurrency: 2 }), node.join(t), node.join(t)]);
  const [begun, closing] = [collect(2), collect()];
  shop.on("message", async ({ value }) => {
    begun.add();
    await (value === "short" ? closing : new Promise(() => {}));
  });
  const short = customers[0].send(shop.address, "short");
  const endless = assert.rejects(customers[1].send(shop.address, "endless"), isFailure);
  await begun;
  const closed = shop.close();
  closing.add();
  await Promise.all([short, endless, closed]);
});

test("a reply that fails is printed if warnings have no handler", async (t) => {
  const printed = collect();
  t.mock.method(console, "warn", printed.add);
  const [shop, customer] = [await node.join(t), await node.join(t)];
  shop.on("message", (message) => void message.reply(new Uint8Array(17 << 20)));
  await customer.send(shop.address, "order");
  assert.match((await printed)[0], /^hyroute: .*16 MiB/);
});
