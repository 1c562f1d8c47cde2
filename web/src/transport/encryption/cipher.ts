import { imitatesNode } from "../../base/builtins.ts";
import { type Bytes, viewOf } from "../../base/bytes.ts";
import { scriptCipher } from "./aes-gcm.ts";
import { tagSize } from "./format.ts";

/** AES-128-GCM under one key. Results come at once where the platform allows it, and are undefined on a failure. */
export interface Cipher {
  /** Returns the ciphertext and tag, in pieces. `plaintext` may be overwritten as soon as the call returns. */
  seal(nonce: Bytes, head: Bytes, plaintext: Bytes): Bytes[] | Promise<Bytes[] | undefined>;
  open(nonce: Bytes, head: Bytes, sealed: Bytes): Bytes | undefined | Promise<Bytes | undefined>;
}

/** A cipher that never waits. */
export interface SyncCipher extends Cipher {
  seal(nonce: Bytes, head: Bytes, plaintext: Bytes): Bytes[];
}

interface NodeGcm {
  setAAD(head: Bytes): void;
  update(data: Bytes): Bytes;
  final(): void;
  getAuthTag(): Bytes;
  setAuthTag(tag: Bytes): void;
}
type NodeCrypto = Record<"createCipheriv" | "createDecipheriv", (name: string, key: Bytes, nonce: Bytes) => NodeGcm>;
type NodeProcess = { getBuiltinModule?(name: string): NodeCrypto };

const probeSize = 64 * 1024;
const probeMicrotasks = 8;
const failed = (): undefined => undefined;

let probe: Promise<void> | undefined;
let unloadsInScript = false;

/** The fastest cipher of this platform. */
export async function createCipher(key: Bytes): Promise<Cipher> {
  // WebCrypto in Node.js takes each call to another thread and back.
  const { process } = globalThis as { process?: NodeProcess };
  const nodeCrypto = imitatesNode() ? undefined : process?.getBuiltinModule?.("node:crypto");
  if (nodeCrypto) return nodeCipher(nodeCrypto, key);
  if (!crypto.subtle) return scriptCipher(key);
  const secret = await crypto.subtle.importKey("raw", key, "AES-GCM", false, ["encrypt", "decrypt"]);
  return {
    seal: (iv, additionalData, plaintext) =>
      crypto.subtle
        .encrypt({ name: "AES-GCM", iv, additionalData }, secret, plaintext)
        .then((sealed) => [new Uint8Array(sealed)], failed),
    open: (iv, additionalData, sealed) =>
      crypto.subtle
        .decrypt({ name: "AES-GCM", iv, additionalData }, secret, sealed)
        .then((plaintext) => new Uint8Array(plaintext), failed),
  };
}

/** Makes the cipher for a page's last frames. Undefined unless `prepareUnload` has found it necessary. */
export function unloadCipher(): ((key: Bytes) => SyncCipher) | undefined {
  return unloadsInScript ? scriptCipher : undefined;
}

/**
 * A page that is being unloaded runs microtasks, but no further task. Firefox and WebKit need one for each WebCrypto
 * result, so they get a synchronous cipher.
 */
export function prepareUnload(): Promise<void> {
  probe ??= finishesInMicrotasks().then(useScriptUnless, () => useScriptUnless(false));
  return probe;
}

function useScriptUnless(prompt: boolean): void {
  unloadsInScript = !prompt;
  // Has the browser compile it now, because a closing tab has no time for that.
  const zeros = new Uint8Array(16);
  for (let i = 0; i < 20 && !prompt; i++) scriptCipher(zeros).seal(zeros.subarray(4), zeros, zeros);
}

async function finishesInMicrotasks(): Promise<boolean> {
  if (!crypto.subtle) return false;
  const cipher = await createCipher(new Uint8Array(16));
  const zeros = new Uint8Array(12);
  let finished = false;
  void Promise.resolve(cipher.seal(zeros, zeros, new Uint8Array(probeSize))).then(() => {
    finished = true;
  });
  for (let i = 0; i < probeMicrotasks; i++) await undefined;
  return finished;
}

function nodeCipher({ createCipheriv, createDecipheriv }: NodeCrypto, key: Bytes): SyncCipher {
  return {
    seal(nonce, head, plaintext) {
      const gcm = createCipheriv("aes-128-gcm", key, nonce);
      gcm.setAAD(head);
      const ciphertext = gcm.update(plaintext);
      gcm.final();
      return [ciphertext, gcm.getAuthTag()];
    },
    open(nonce, head, sealed) {
      try {
        const gcm = createDecipheriv("aes-128-gcm", key, nonce);
        gcm.setAAD(head);
        gcm.setAuthTag(sealed.subarray(-tagSize));
        const plaintext = gcm.update(sealed.subarray(0, -tagSize));
        gcm.final();
        return viewOf(plaintext);
      } catch {
        return undefined;
      }
    },
  };
}
