// A program with a file store, for store.test.mjs. It passes each number on, and is killed while handling one of them.
import { readFileSync, writeSync } from "node:fs";
import { gunzipSync } from "node:zlib";
import { connect } from "../../dist/hyroute.js";
import { fileStore } from "../../dist/node.js";

/** @type {{ url: string, directory: string, to: string, dieAt: number, releasedCore: boolean }} */
const { url, directory, to, dieAt, releasedCore } = JSON.parse(process.argv[2]);

/**
 * The core of version 0.1.0. It does not know the last keys of today's `open` line, which are therefore cut off. It
 * passes for ABI version 10, which only adds users, flags of messages, parallel connections and records. This
 * test needs only the records, and makes them from its snapshots.
 */
function loadReleasedCore() {
  const { instantiate } = WebAssembly;
  WebAssembly.instantiate = async (module, imports) => {
    const { exports } = await instantiate(module, imports);
    const open = (size) => exports.open(size - " compact=1 resident=1\n".length);
    let record;
    const changes = () => {
      const size = exports.snapshot();
      const bytes = wholeRecord(Buffer.from(exports.memory.buffer, exports.output(), size - 8));
      record = exports.input(bytes.length);
      new Uint8Array(exports.memory.buffer).set(bytes, record);
      return bytes.length;
    };
    const output = () => {
      const at = record ?? exports.output();
      record = undefined;
      return at;
    };
    return { exports: { ...exports, open, changes, output, abi_version: () => 10 } };
  };
  return gunzipSync(readFileSync(new URL("../../../host/internal/replay/cores/0.1.0.wasm.gz", import.meta.url)));
}

/**
 * A record (runtime/snapshot/record.go) whose only part is a snapshot without its checksum.
 * @param {Buffer} snapshot
 */
function wholeRecord(snapshot) {
  const record = Buffer.concat([Buffer.alloc(20), snapshot, Buffer.alloc(8)]);
  record[1] = 1;
  record.writeUInt32LE(snapshot.length + 6, 10);
  record.writeUInt32LE(snapshot.length + 2, 14);
  let sum = 14695981039346656037n;
  for (const byte of record.subarray(0, -8)) sum = BigInt.asUintN(64, (sum ^ BigInt(byte)) * 1099511628211n);
  record.writeBigUInt64LE(sum, record.length - 8);
  return record;
}

const module = releasedCore ? loadReleasedCore() : undefined;
const me = await connect(url, { name: "stored", store: fileStore(directory), module });
me.on("message", ({ value }) => {
  writeSync(1, `${value}\n`);
  if (value === dieAt) process.kill(process.pid, "SIGKILL");
  if (value % 10 === 0) me.send(to, value, { deadline: 300_000 });
});
