import type { Bytes } from "./bytes.ts";
import type { Scheme } from "./keys.ts";

/** Returns the AES key of an encapsulation. */
export type Decapsulate = (enc: Bytes, info: Bytes) => Promise<Bytes>;

/** The key operations of a platform that has a faster way than WebCrypto. See transport/encryption/hpke.ts. */
export interface PlatformKeys {
  readonly ed25519: Scheme | undefined;
  generatePair(extractable: boolean): Promise<{ key: Bytes; secret?: Bytes; decapsulate: Decapsulate }>;
  importPair(key: Bytes, secret: Bytes): Decapsulate;
  encapsulate(prekey: Bytes, info: Bytes): Promise<{ enc: Bytes; key: Bytes }>;
}

/** Set by the platform's entry point, which keeps that code out of the pages' script. */
export let platformKeys: PlatformKeys | undefined;

export function usePlatformKeys(keys: PlatformKeys | undefined): void {
  platformKeys = keys;
}
