// Files that continue in the private file system of a real page, under a strict Content-Security-Policy.
// BROWSERS=chromium,firefox runs them in both. page-faults.test.mjs always has Firefox.
import assert from "node:assert/strict";
import { createHash, randomBytes } from "node:crypto";
import { after, before, describe, test } from "node:test";
import { browser } from "./chromium.mjs";
import { sharedNode } from "./clients.mjs";
import { firefox } from "./firefox.mjs";
import { serve } from "./serve.mjs";
import { files } from "./stage.mjs";

const { BROWSERS = "chromium" } = process.env;
const node = sharedNode();
const mib = 1 << 20;
const large = randomBytes(5 * mib + 5); // has two segments
const content = large.subarray(0, mib);
const hashOf = (bytes) => createHash("sha256").update(bytes).digest("base64");

/** Runs in the page. */
async function receiver(url) {
  const { connect, receiveFile, clearStorage } = await import("/hyroute.js");
  const me = await connect(url);
  const state = { clearStorage };
  const root = async () => (await navigator.storage.getDirectory()).getDirectoryHandle("hyroute-files-1");
  state.parts = () =>
    root()
      .then((handle) => Array.fromAsync(handle.values()))
      .catch(() => []);
  me.on("stream", (stream) => {
    let resumed = 0;
    const progress = (step) => {
      resumed = step.resumed ?? 0;
    };
    const describe = async ({ file, remove }) => {
      state.remove = remove;
      const hash = await crypto.subtle.digest("SHA-256", await file.arrayBuffer());
      return { resumed, name: file.name, hash: btoa(String.fromCharCode(...new Uint8Array(hash))) };
    };
    state.result = receiveFile(stream, { progress }).then(describe, ({ code }) => ({ code }));
  });
  globalThis.state = state;
  await me.ready;
  return me.address;
}

let server;
before(async () => {
  server = await serve(files());
});
after(() => server.close());

async function load(page) {
  await page.goto(server.url);
  page.address = await page.evaluate(receiver, node.url);
  return page;
}

const resultOf = (page) => page.evaluate(() => globalThis.state.result);
const countParts = (page) => page.evaluate(async () => (await globalThis.state.parts()).length);
const whole = (bytes, resumed) => ({ resumed, name: "a.bin", hash: hashOf(bytes) });

async function send(t, page, bytes = content) {
  await (await node.join(t)).sendStream(page.address, bytes, { name: "a.bin" });
  return resultOf(page);
}

/** Sends the first `end` bytes, and then closes the sender. */
async function sendPart(t, page, end, source = content, name = "a.bin") {
  const [sender, blob] = [await node.join(t), new Blob([source])];
  blob.stream = () => new ReadableStream({ start: (controller) => controller.enqueue(source.subarray(0, end)) });
  const progress = ({ bytes }) => bytes === end && sender.close();
  await assert.rejects(sender.sendStream(page.address, blob, { name, progress }), { code: "closed" });
  assert.deepEqual(await resultOf(page), { code: "interrupted" });
}

const launchers = {
  async chromium() {
    const chromium = await browser();
    const context = await chromium.newContext();
    return { open: () => context.newPage(), close: () => chromium.close() };
  },
  firefox,
};

for (const name of BROWSERS.split(",")) {
  describe(name, () => {
    let [program, page] = [];
    before(async () => {
      program = await launchers[name]();
      page = await load(await program.open(server.url));
    });
    after(() => program.close());
    const remove = (tab = page) => tab.evaluate(() => globalThis.state.remove());

    test("a part survives a reload up to the first changed block, and remove frees the file", async (t) => {
      await sendPart(t, page, 4.75 * mib + 3, large);
      const changed = Buffer.from(large);
      changed[4.25 * mib + 1] ^= 1;
      assert.deepEqual(await send(t, await load(page), changed), whole(changed, 4.25 * mib));
      assert.equal(await countParts(page), 1);
      await remove();
      assert.equal(await countParts(page), 0);
    });

    test("two tabs receive the same file at once", async (t) => {
      const tabs = [page, await load(await program.open(server.url))];
      const results = await Promise.all(tabs.map((tab) => send(t, tab)));
      assert.deepEqual(results, [whole(content, 0), whole(content, 0)]);
      assert.equal(await countParts(page), 2);
      for (const tab of tabs) await remove(tab);
      await tabs[1].close();
    });

    test("a damaged segment is sent again, and stray ones are dropped", async (t) => {
      await sendPart(t, page, mib / 2);
      await page.evaluate(async (mib) => {
        const [part] = await globalThis.state.parts();
        for (const name of ["0", String(0.75 * mib + 1), "junk"]) {
          const handle = await part.getFileHandle(name, { create: true });
          const writable = await handle.createWritable({ keepExistingData: true });
          await writable.write({ type: "write", position: name === "0" ? 1000 : 0, data: "damaged bytes" });
          await writable.close();
        }
      }, mib);
      assert.deepEqual(await send(t, page), whole(content, 0));
      await remove();
    });

    test("old parts expire, and clearStorage deletes the rest", async (t) => {
      await sendPart(t, page, mib / 2, content, "old.bin");
      await page.evaluate(() => {
        const now = Date.now;
        Date.now = () => now() + 8 * 86_400_000;
      });
      await send(t, page);
      assert.equal(await countParts(page), 1);
      await page.evaluate(() => globalThis.state.clearStorage());
      assert.equal(await countParts(page), 0);
    });

    test("without a private file system, the file arrives in memory", async (t) => {
      await (await load(page)).evaluate(() => {
        navigator.storage.getDirectory = () => Promise.reject(new DOMException("denied", "SecurityError"));
      });
      assert.deepEqual(await send(t, page), whole(content, 0));
      await remove();
    });

    test("a file that cannot fit is refused at once", async (t) => {
      const sender = await node.join(t);
      await load(page);
      const parts = await countParts(page);
      const sent = sender.sendStream(page.address, content, { size: 2 ** 50 });
      await assert.rejects(sent, { code: "interrupted", message: /do not fit/ });
      assert.deepEqual([await resultOf(page), await countParts(page)], [{ code: "store" }, parts]);
    });

    test("an estimate that is too low refuses nothing", async (t) => {
      await (await load(page)).evaluate(() => {
        navigator.storage.estimate = async () => ({ quota: 1, usage: 0 });
      });
      assert.deepEqual(await send(t, page), whole(content, 0));
      await remove();
    });

    const skip = name !== "chromium";
    test("at the quota, unused parts make room; then it fails, and continues once there is more", {
      skip,
    }, async (t) => {
      const devtools = await page.context().newCDPSession(await load(page));
      const origin = new URL(server.url).origin;
      const setQuota = (quotaSize) => devtools.send("Storage.overrideQuotaForOrigin", { origin, quotaSize });
      await setQuota(4.8 * mib);
      // As if others had used the space up after the check.
      await page.evaluate(() => {
        navigator.storage.estimate = async () => ({});
      });
      await sendPart(t, page, mib, large, "unused.bin");
      await assert.rejects(send(t, page, large), { code: "interrupted", message: /cannot store/ });
      assert.deepEqual([await resultOf(page), await countParts(page)], [{ code: "store" }, 1]);
      await setQuota(100 * mib);
      const { resumed, hash } = await send(t, page, large);
      assert.deepEqual([resumed > 0, hash], [true, hashOf(large)]);
    });
  });
}
