// Runs the script in a VM context whose Web APIs and compiled module are the host's, as in an edge route of Next.js.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { createContext, runInContext } from "node:vm";
import { build } from "esbuild";
import { WebSocket } from "ws";
import { connect } from "../../dist/hyroute.js";
import { sharedNode } from "./clients.mjs";

const node = sharedNode();
const dist = (name) => fileURLToPath(new URL(`../../dist/${name}`, import.meta.url));
const module = new WebAssembly.Module(readFileSync(dist("hyroute.wasm")));
const hostNames = `AbortController AbortSignal ArrayBuffer Blob TextDecoder TextEncoder URL Uint8Array atob btoa
  clearInterval clearTimeout console crypto performance queueMicrotask setInterval setTimeout structuredClone`;

// Next.js has such functions in place of the APIs that it leaves out.
function unsupported() {
  throw new Error("not supported in the Edge Runtime");
}

test("a runtime in a sandbox takes the host's module, and encrypts with the host's WebCrypto", async (t) => {
  const options = { bundle: true, format: "iife", globalName: "hyroute", write: false, logLevel: "error" };
  const { outputFiles } = await build({ ...options, entryPoints: [dist("hyroute.js")] });
  const globals = Object.fromEntries(hostNames.split(/\s+/).map((name) => [name, globalThis[name]]));
  const edge = { EdgeRuntime: "edge-runtime", process: { env: {}, getBuiltinModule: unsupported }, WebSocket };
  const sandbox = createContext({ ...globals, ...edge }, { codeGeneration: { wasm: false } });
  sandbox.MessageChannel = unsupported;
  runInContext(outputFiles[0].text, sandbox);

  const peer = await connect(node.url, { module, encryption: "require" });
  t.after(() => peer.close());
  peer.on("message", (message) => message.reply(2 * message.value));
  await peer.ready;
  const me = await sandbox.hyroute.connect(node.url, { module, encryption: "require" });
  t.after(() => me.close());
  me.on("message", async (message) => message.reply(await message.value));
  assert.equal((await peer.request(me.address, "echo")).value, "echo");
  for (const number of [21, 4]) {
    const { value, encrypted } = await me.request(peer.address, number);
    assert.deepEqual([value, encrypted], [2 * number, true]);
  }
});
