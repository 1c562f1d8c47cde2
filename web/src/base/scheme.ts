import { fromBase64url, type Bytes } from "./bytes.ts";
import { loadFallbackCiphers } from "./download.ts";
import type { KeyPair, Scheme } from "./keys.ts";
import { platformKeys } from "./platform-keys.ts";

// RFC 8410: what stands before the seed in a PKCS #8 private key.
export const pkcs8Prefix = [0x30, 0x2e, 2, 1, 0, 0x30, 5, 6, 3, 0x2b, 0x65, 0x70, 4, 0x22, 4, 0x20];

/** Ed25519 by WebCrypto. Its secrets can not be read out. */
export const webCrypto: Scheme = {
  async generate() {
    const pair = (await crypto.subtle.generateKey("Ed25519", false, ["sign", "verify"])) as CryptoKeyPair;
    return { secret: pair.privateKey, public: new Uint8Array(await crypto.subtle.exportKey("raw", pair.publicKey)) };
  },
  async fromSeed(seed) {
    const key = await crypto.subtle.importKey("pkcs8", Uint8Array.from([...pkcs8Prefix, ...seed]), "Ed25519", true, ["sign"]);
    const { x } = await crypto.subtle.exportKey("jwk", key);
    return { secret: key, public: fromBase64url(x, 32)! };
  },
  async sign(secret, data) {
    return new Uint8Array(await crypto.subtle.sign("Ed25519", secret as CryptoKey, data));
  },
  async verify(key, signature, data) {
    try {
      return await crypto.subtle.verify("Ed25519", await crypto.subtle.importKey("raw", key, "Ed25519", false, ["verify"]), signature, data);
    } catch {
      return false; // no point of the curve
    }
  },
  async sha256(data) {
    return new Uint8Array(await crypto.subtle.digest("SHA-256", data));
  },
};

/**
 * Makes a key, from the seed if there is one. Falls back to JavaScript where WebCrypto is withheld, has no Ed25519, or
 * refuses this key: WebKitGTK fails for about one key in a hundred, such as a seed that begins with a zero byte.
 */
export async function makeKey(seed?: Bytes): Promise<{ scheme: Scheme; pair: KeyPair }> {
  const make = async (scheme: Scheme) => ({ scheme, pair: await (seed ? scheme.fromSeed(seed) : scheme.generate()) });
  // Another draw is worth it, because only a WebCrypto key cannot be read out of storage.
  for (let attempts = seed ? 1 : 3; attempts > 0; attempts--) {
    const key = await make(platformKeys?.ed25519 ?? webCrypto).catch(() => undefined);
    if (key) return key;
  }
  return make((await loadFallbackCiphers()).ed25519);
}
