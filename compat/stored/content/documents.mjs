// Stored Yjs documents, and what a provider keeps beside an application's copy of one.
import assert from "node:assert/strict";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { poll } from "./site.mjs";

/** Opens a stored document, in which `copy` is applied first. @param {import("./site.mjs").Site} site */
async function visit(site, name, { copy, ...options } = {}) {
  const Y = await import(pathToFileURL(join(site.build.root, "web/node_modules/yjs/dist/yjs.mjs")).href);
  const { HyrouteProvider } = await site.build.import("./yjs");
  const doc = new Y.Doc();
  if (copy) Y.applyUpdate(doc, Buffer.from(copy, "base64"));
  const me = await site.connect("editor");
  const reads = [];
  const provider = new HyrouteProvider(watchReads(me, reads), name, doc, { store: true, ...options });
  await provider.whenSynced;
  const encode = () => Buffer.from(Y.encodeStateAsUpdate(doc)).toString("base64");
  return { provider, text: doc.getText(), reads, encode };
}

/** Notes from where the logs of a runtime's rooms are read. */
function watchReads(me, reads) {
  const after = (object, method, use) => {
    const original = object[method].bind(object);
    object[method] = async (...args) => use(await original(...args));
    return object;
  };
  return after(me, "join", (room) =>
    after(room, "openLog", (log) => {
      const read = log.read.bind(log);
      log.read = (options) => {
        reads.push(options?.after);
        return read(options);
      };
      return log;
    }),
  );
}

/** @param {import("./site.mjs").Site} site @param {string} name @param {string} added */
async function append(site, name, added) {
  const { provider, text } = await visit(site, name);
  text.insert(text.length, added);
  await poll(() => provider.saved);
  provider.destroy();
  await site.closeClients();
}

/** @type {import("./index.mjs").Part} */
export const storedDocument = {
  since: "0.3.0",
  async write(site) {
    for (const text of ["hello", " world"]) await append(site, "plan", text);
  },
  async check(site) {
    const { provider, text } = await visit(site, "plan");
    provider.destroy();
    assert.equal(text.toString(), "hello world");
  },
};

/** @type {import("./index.mjs").Part} */
export const cachedPosition = {
  since: "0.9.0",
  async write(site) {
    await append(site, "cached", "cached");
    const cache = new Map();
    const { provider, encode } = await visit(site, "cached", { cache });
    await poll(() => cache.has("hyroute cached.yjs"));
    site.facts.cached = { copy: encode(), entries: [...cache] };
    provider.destroy();
    await site.closeClients();
    await append(site, "cached", " and later");
  },
  async check(site) {
    const { copy, entries } = site.facts.cached;
    const { provider, text, reads } = await visit(site, "cached", { copy, cache: new Map(entries) });
    provider.destroy();
    assert.equal(text.toString(), "cached and later");
    assert.ok(reads.length > 0 && reads.every(Boolean), `the log was read after ${JSON.stringify(reads)}`);
  },
};
