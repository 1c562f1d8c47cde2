// Turns the storage of a page's origin into JSON, and back. This runs in the page.

/** @type {(request: IDBRequest) => Promise<any>} */
const resultOf = (request) =>
  new Promise((resolve, reject) => {
    request.onsuccess = () => resolve(request.result);
    request.onerror = () => reject(request.error);
  });

/** Lets `dump` read the keys that this page generates. `load` makes them unreadable again. */
export function makeKeysExtractable() {
  const generate = crypto.subtle.generateKey.bind(crypto.subtle);
  crypto.subtle.generateKey = (algorithm, _extractable, usages) => generate(algorithm, true, usages);
}

/** @type {(value: object, convert: (field: unknown) => Promise<unknown>) => Promise<object>} */
async function mapFields(value, convert) {
  if (Array.isArray(value)) return Promise.all(value.map(convert));
  return Object.fromEntries(await Promise.all(Object.entries(value).map(async ([k, v]) => [k, await convert(v)])));
}

const toBase64 = (bytes) => btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(""));
const fromBase64 = (text) => Uint8Array.from(atob(text), (character) => character.charCodeAt(0));

async function encode(value) {
  if (value instanceof Uint8Array) return { $bytes: toBase64(value) };
  if (value instanceof ArrayBuffer) return { $buffer: toBase64(new Uint8Array(value)) };
  if (value instanceof CryptoKey) {
    return { $key: await crypto.subtle.exportKey("jwk", value), algorithm: value.algorithm.name, usages: value.usages };
  }
  return typeof value === "object" && value !== null ? mapFields(value, encode) : value;
}

async function decode(value) {
  if (typeof value !== "object" || value === null) return value;
  if ("$bytes" in value) return fromBase64(value.$bytes);
  if ("$buffer" in value) return fromBase64(value.$buffer).buffer;
  if ("$key" in value) return crypto.subtle.importKey("jwk", value.$key, value.algorithm, !value.$key.d, value.usages);
  return mapFields(value, decode);
}

/** Reads IndexedDB and localStorage. */
export async function dump() {
  const databases = [];
  for (const { name, version } of await indexedDB.databases()) {
    const database = await resultOf(indexedDB.open(name));
    const stores = {};
    for (const storeName of database.objectStoreNames) {
      const store = database.transaction(storeName).objectStore(storeName);
      const [keys, values] = await Promise.all([store.getAllKeys(), store.getAll()].map(resultOf));
      stores[storeName] = keys.map((key, i) => [key, values[i]]);
    }
    database.close();
    databases.push({ name, version, stores });
  }
  return JSON.stringify(await encode({ databases, local: { ...localStorage } }));
}

/** Reads the private file system. */
export async function dumpFiles() {
  return JSON.stringify(await encode({ files: await read(await navigator.storage.getDirectory()) }));
}

/** @param {string} text from `dump` or `dumpFiles` */
export async function load(text) {
  const { databases = [], local = {}, files = {} } = await decode(JSON.parse(text));
  for (const { name, version, stores } of databases) {
    const request = indexedDB.open(name, version);
    request.onupgradeneeded = () => {
      for (const [storeName, rows] of Object.entries(stores)) {
        const store = request.result.createObjectStore(storeName);
        for (const [key, value] of rows) store.put(value, key);
      }
    };
    (await resultOf(request)).close();
  }
  for (const [key, value] of Object.entries(local)) localStorage.setItem(key, value);
  await write(await navigator.storage.getDirectory(), files);
}

/** @param {FileSystemDirectoryHandle} directory */
async function read(directory) {
  const entries = {};
  for await (const [name, handle] of directory) {
    const file = handle.kind === "file" && (await handle.getFile());
    entries[name] = file ? new Uint8Array(await file.arrayBuffer()) : await read(handle);
  }
  return entries;
}

/** @param {FileSystemDirectoryHandle} directory */
async function write(directory, entries) {
  for (const [name, entry] of Object.entries(entries)) {
    if (entry instanceof Uint8Array) {
      const file = await directory.getFileHandle(name, { create: true });
      await new Blob([entry]).stream().pipeTo(await file.createWritable());
    } else {
      await write(await directory.getDirectoryHandle(name, { create: true }), entry);
    }
  }
}
