// Runtimes of the built package against a real node, in the test's own process.
import { after, before } from "node:test";
import { connect, load } from "../../dist/hyroute-node.js";
import { freePort, startNode } from "./message-node.mjs";

export const module = await load();

/** Connects a runtime that is closed when the test ends. */
export async function open(t, url, options) {
  const runtime = await connect(url, { module, ...options });
  t.after(() => runtime.close());
  return runtime;
}

/** Runs a node for all tests of a file. `join` connects a runtime and waits until it is ready. */
export function sharedNode(flags = []) {
  const node = {
    async join(t, options) {
      const runtime = await open(t, node.url, options);
      await runtime.ready;
      return runtime;
    },
  };
  before(async () => Object.assign(node, await startNode(await freePort(), "localhost", flags)));
  after(() => node.stop());
  return node;
}

/** A promise that resolves with the values passed to `add` once there are `count` of them. */
export function collect(count = 1) {
  const values = [];
  let add;
  const promise = new Promise((resolve) => {
    add = (value) => {
      if (values.push(value) === count) resolve(values);
    };
  });
  return Object.assign(promise, { add });
}
