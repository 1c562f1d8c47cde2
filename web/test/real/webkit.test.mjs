import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { needsLinux } from "../../../internal/testbed/tier.mjs";
import { connect } from "../../dist/hyroute.js";
import { freePort, startNode } from "./message-node.mjs";
import { serve } from "./serve.mjs";
import { files } from "./stage.mjs";
import { webkit } from "./webkit.mjs";

describe("WebKitGTK", needsLinux(), () => {
  let page, node, server;
  before(async () => {
    page = await webkit();
    node = await startNode(await freePort());
    server = await serve(files());
  });
  after(() => Promise.all([page?.close(), node?.stop(), server?.close()]));

  const connectPage = (seed) =>
    page.evaluate(
      async ([url, seed]) => {
        const warnings = [];
        const options = { keep: true, warning: ({ code }) => warnings.push(code) };
        if (seed) options.seed = Uint8Array.from(seed);
        globalThis.me = await (await import("/hyroute.js")).connect(url, options);
        await me.stats();
        return { address: me.address, restored: me.restored.length, warnings };
      },
      [node.url, seed],
    );

  async function connectPeer(t, options) {
    const peer = await connect(node.url, options);
    t.after(() => peer.close());
    return peer;
  }

  test("the demo page connects in the C locale", async () => {
    await page.goto(`http://localhost:${node.port}/`);
    const address = await page.evaluate(async () => {
      await import(document.querySelector("script").src);
      while (document.getElementById("server").dataset.state !== "live") await new Promise(requestAnimationFrame);
      return document.getElementById("address").textContent;
    });
    assert.match(address, /^hyperty:/);
  });

  test("a seed that begins with a zero byte gives the same address as elsewhere", async (t) => {
    const seed = Array.from({ length: 32 }, (_, i) => i);
    const elsewhere = await connectPeer(t, { seed: Uint8Array.from(seed) });
    await elsewhere.close();
    await page.goto(server.url);
    assert.equal((await connectPage(seed)).address, elsewhere.address);
  });

  test("pending messages survive reloads, and arrive once and in order", async (t) => {
    const peer = await connectPeer(t);
    await page.goto(server.url);
    const { address } = await connectPage();
    const sizes = [1, 300_000, 256];
    for (const [i, size] of sizes.entries()) {
      const send = ([to, size]) =>
        void me.send(
          to,
          new Uint8Array(size).map((_, i) => i),
          { deadline: 120_000 },
        );
      await page.evaluate(send, [peer.address, size]);
      await page.reload();
      assert.deepEqual(await connectPage(), { address, restored: i + 1, warnings: [] });
    }
    const received = [];
    peer.on("message", ({ value }) => void received.push(value));
    await page.evaluate(() => Promise.all(me.restored.map(({ outcome }) => outcome)));
    assert.deepEqual(
      received,
      sizes.map((size) => new Uint8Array(size).map((_, i) => i)),
    );
  });

  test("receiveFile works, although WebKitGTK may have no private file system", async (t) => {
    const peer = await connectPeer(t);
    await page.goto(server.url);
    const { address } = await connectPage();
    await page.evaluate(async () => {
      const { receiveFile } = await import("/hyroute.js");
      globalThis.received = new Promise((resolve) => me.on("stream", (stream) => resolve(receiveFile(stream))));
    });
    const text = "0123456789".repeat(60_000);
    await peer.sendStream(address, new Blob([text]));
    assert.ok(text === (await page.evaluate(async () => (await received).file.text())));
  });

  test("a state over the localStorage quota is never lost silently", async (t) => {
    const peer = await connectPeer(t);
    await page.goto(server.url);
    await connectPage();
    await page.evaluate((to) => void me.send(to, new Uint8Array(6 << 20)), peer.address);
    await page.reload();
    // A WebKit that completes the IndexedDB write needs no backup.
    const { restored, warnings } = await connectPage();
    assert.deepEqual(warnings, restored ? [] : ["session-not-kept"]);
  });
});
