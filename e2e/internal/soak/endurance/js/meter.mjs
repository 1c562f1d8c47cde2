// Counts the work and the memory of the client in whose process this runs.

/** @typedef {Record<string, number>} Counts */
/** @typedef {{ work: Counts, memory: Counts, entries: Counts }} Sample */

/** @type {Counts} */
export const work = { steps: 0, "bytes through the ABI": 0, "entries visited": 0 };

/** The client's maps and sets, with their source files. @type {Map<WeakRef<{ size: number }>, string>} */
const tables = new Map();
/** @type {Map<string, Function>} */
const classes = new Map();
/** The exports of the instance that took the latest step. */
let core;

/** Returns a subclass whose instances are counted. @param {typeof Map | typeof Set} Base @param {string} file */
export function meteredClass(Base, file) {
  const key = `${Base.name} ${file}`;
  if (!classes.has(key)) classes.set(key, subclass(Base, file));
  return classes.get(key);
}

/** @param {typeof Map | typeof Set} Base @param {string} file */
function subclass(Base, file) {
  class Metered extends Base {
    constructor(entries) {
      super(entries);
      tables.set(new WeakRef(this), file);
    }
  }
  for (const method of [Symbol.iterator, "keys", "values", "entries"]) {
    Metered.prototype[method] = function* () {
      for (const entry of Base.prototype[method].call(this)) {
        work["entries visited"]++;
        yield entry;
      }
    };
  }
  return Metered;
}

const { instantiate, Instance } = WebAssembly;
WebAssembly.instantiate = async (module, imports) => metered(await instantiate(module, imports));
// In workerd, the client makes its instance synchronously.
WebAssembly.Instance = new Proxy(Instance, { construct: (_, values) => metered(new Instance(...values)) });

/** @param {WebAssembly.Instance} instance */
function metered({ exports }) {
  const step = (inputSize) => {
    const outputSize = exports.step_packed(inputSize);
    core = exports;
    work.steps++;
    work["bytes through the ABI"] += inputSize + outputSize;
    return outputSize;
  };
  const counted = (name) => (argument) => {
    const size = exports[name](argument);
    work["bytes through the ABI"] += size;
    return size;
  };
  return { exports: { ...exports, step_packed: step, snapshot: counted("snapshot"), changes: counted("changes") } };
}

// A weak reference holds its target until the end of the task, and a native object holds its own for one more cycle.
async function collectGarbage() {
  for (let cycle = 0; cycle < 3; cycle++) {
    await new Promise((resolve) => setTimeout(resolve));
    globalThis.gc();
  }
}

// Go collects no garbage before its heap has 4 MB, so until then the module grows whatever the core keeps.
function fillModuleHeap() {
  for (let bytes = 0; bytes < 8e6;) bytes += core.snapshot();
}

/** @returns {Promise<Sample>} */
export async function sample() {
  fillModuleHeap();
  await collectGarbage();
  const entries = {};
  for (const [reference, file] of tables) {
    const table = reference.deref();
    // An empty table counts too, because it shows that its owner is still in memory.
    if (table) entries[file] = (entries[file] ?? 0) + 1 + table.size;
    else tables.delete(reference);
  }
  await collectGarbage();
  const memory = { module: core.memory.buffer.byteLength, core: core.live_bytes(), snapshot: core.snapshot() };
  return { work: { ...work }, entries, memory };
}
