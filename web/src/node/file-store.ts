import { builtin } from "../base/builtins.ts";
import { fromBase64url, utf8 } from "../base/bytes.ts";
import { markRaw } from "../base/frameworks.ts";
import { checkOptions, type OptionNames } from "../base/option-names.ts";
import { badOption } from "../base/options.ts";
import { pkcs8Prefix } from "../base/scheme.ts";
import type { Changes, Store } from "../storage/store.ts";
import { replaceFile } from "./files.ts";
import { lockDirectory } from "./lock.ts";
import { RecordLog } from "./record-log.ts";

// The key has a file of its own, so that damaged records can be removed without losing the address.
const keyFile = "key.pem";

/** Options of `fileStore`. */
export interface FileStoreOptions {
  /** Flushes every write to disk, so that a power failure loses nothing either. Default false. */
  sync?: boolean;
}

/**
 * A store in a directory, which is created if needed. `connect` rejects with `store` if the directory is in use,
 * damaged or not writable (docs/storage.md).
 *
 * @example
 * ```ts
 * import { connect } from "hyroute";
 * import { fileStore } from "hyroute/node";
 *
 * const me = await connect("localhost:8080", { name: "alice", store: fileStore("alice.store") });
 * console.log(me.restored.length, "messages are pending from the previous run");
 * ```
 */
export function fileStore(directory: string, options: FileStoreOptions = {}): Store {
  if (typeof directory !== "string" || !directory) throw badOption("the store's directory", "a path", directory);
  checkOptions("fileStore", options, { sync: true } satisfies OptionNames<FileStoreOptions>);
  return new FileStore(directory, options.sync ?? false);
}

class FileStore implements Store {
  readonly #sync: boolean;
  #directory: string;
  #log!: RecordLog;
  #unlock!: () => void;

  constructor(directory: string, sync: boolean) {
    markRaw(this);
    this.#directory = directory;
    this.#sync = sync;
  }

  async open(warn?: (text: string) => void): Promise<void> {
    const fs = builtin("fs");
    fs.mkdirSync(this.#directory, { recursive: true, mode: 0o700 });
    this.#directory = fs.realpathSync(this.#directory);
    if (fs.existsSync(`${this.#directory}/state`)) throw new Error(`${this.#directory} is the store of a Go program`);
    this.#unlock = await lockDirectory(this.#directory);
    try {
      this.#log = new RecordLog(this.#directory, this.#sync, warn);
    } catch (error) {
      this.#unlock();
      throw error;
    }
  }

  get(key: string): Uint8Array | undefined {
    return key === "key" ? readKey(`${this.#directory}/${keyFile}`) : this.#log.records.get(key);
  }

  // A runtime writes its key once, and alone.
  write(changes: Changes): void {
    const seed = changes.get("key");
    if (seed) replaceFile(this.#directory, keyFile, encodeKey(seed));
    else this.#log.write(changes);
  }

  close(): void {
    this.#log.close();
    this.#unlock();
  }
}

function encodeKey(seed: Uint8Array): Uint8Array {
  const body = btoa(String.fromCharCode(...pkcs8Prefix, ...seed));
  return utf8(`-----BEGIN PRIVATE KEY-----\n${body}\n-----END PRIVATE KEY-----\n`);
}

function readKey(path: string): Uint8Array | undefined {
  if (!builtin("fs").existsSync(path)) return undefined;
  const pem = builtin("fs").readFileSync(path);
  try {
    const { crv, d } = builtin("crypto").createPrivateKey(pem).export({ format: "jwk" });
    if (crv === "Ed25519") return fromBase64url(d, 32);
  } catch {
    // Reported below.
  }
  throw new Error(`${path} is not an Ed25519 key in PKCS#8 PEM`);
}
