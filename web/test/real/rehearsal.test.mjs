// When a page rehearses with spare instances of the module.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { stage } from "./stage.mjs";

let set;
before(async () => {
  set = await stage();
});
after(() => set.close());

/**
 * Runs in the page. Connects twice, each time with the module or the handshake held until the other is there, and
 * returns how many instances each connect made.
 * @param {{ url: string, last: "module" | "handshake" }} order
 */
async function countInstances({ url, last }) {
  const nextTask = () => new Promise((resolve) => setTimeout(resolve));
  const { instantiate } = WebAssembly;
  const counts = [];
  for (let i = 0; i < 2; i++) {
    const [instance, handshake] = [Promise.withResolvers(), Promise.withResolvers()];
    counts[i] = 0;
    WebAssembly.instantiate = async (...parameters) => {
      counts[i]++;
      if (last === "module") await handshake.promise.then(nextTask);
      return instantiate(...parameters).finally(instance.resolve);
    };
    class HeldSocket extends WebSocket {
      set onmessage(handler) {
        const released = last === "handshake" ? instance.promise.then(nextTask) : Promise.resolve();
        super.onmessage = (event) => released.then(() => handler?.(event)).then(handshake.resolve);
      }
    }
    const me = await hyroute.connect(url, { WebSocket: HeldSocket, direct: false });
    await me.ready;
    await me.close();
  }
  return counts;
}

for (const [name, last, expected] of [
  ["a page that waits for the node rehearses once", "handshake", [3, 1]],
  ["a page that waits for the module does not rehearse", "module", [1, 1]],
]) {
  test(name, async (t) => {
    const page = await set.open();
    t.after(() => page.context().close());
    assert.deepEqual(await page.evaluate(countInstances, { url: set.node.url, last }), expected);
    assert.deepEqual(page.faults, []);
  });
}
