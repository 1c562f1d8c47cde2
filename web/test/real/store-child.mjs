// A program with a file store, for store.test.mjs. It passes each number on, and is killed while handling one of them.
import { readFileSync, writeSync } from "node:fs";
import { gunzipSync } from "node:zlib";
import { connect } from "../../dist/hyroute.js";
import { fileStore } from "../../dist/node.js";

/** @type {{ url: string, directory: string, to: string, dieAt: number, releasedCore: boolean }} */
const { url, directory, to, dieAt, releasedCore } = JSON.parse(process.argv[2]);

/**
 * The core of version 0.1.0. It does not know the last key of today's `open` line, which is therefore cut off. It
 * passes for ABI version 9, which only adds users, lazy and sliding messages and parallel connections. This test
 * has none.
 */
function loadReleasedCore() {
  const { instantiate } = WebAssembly;
  WebAssembly.instantiate = async (module, imports) => {
    const { exports } = await instantiate(module, imports);
    const open = (size) => exports.open(size - " compact=1\n".length);
    return { exports: { ...exports, open, abi_version: () => 9 } };
  };
  return gunzipSync(readFileSync(new URL("../../../host/internal/replay/cores/0.1.0.wasm.gz", import.meta.url)));
}

const module = releasedCore ? loadReleasedCore() : undefined;
const me = await connect(url, { name: "stored", store: fileStore(directory), module });
me.on("message", ({ value }) => {
  writeSync(1, `${value}\n`);
  if (value === dieAt) process.kill(process.pid, "SIGKILL");
  if (value % 10 === 0) me.send(to, value, { deadline: 300_000 });
});
