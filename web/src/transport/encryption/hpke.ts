import { AEAD_EXPORT_ONLY, CipherSuite, KDF_HKDF_SHA256, KEM_DHKEM_X25519_HKDF_SHA256, type KeyPair } from "hpke";
import { type Bytes, utf8 } from "../../base/bytes.ts";
import { loadFallbackCiphers } from "../../base/download.ts";
import { type Decapsulate, platformKeys } from "../../base/platform-keys.ts";

const context = utf8("frame key");
const keySize = 16;
const nativeAttempts = 3;

// Typed loosely, because the two suites have different key types.
type Suite = CipherSuite<never>;
const native = new CipherSuite(KEM_DHKEM_X25519_HKDF_SHA256, KDF_HKDF_SHA256, AEAD_EXPORT_ONLY) as unknown as Suite;
let fallback: Suite | undefined;
let nativeWorks = false;

export type { Decapsulate };

/** Makes an X25519 key pair. Its `secret` can be read only if it is `extractable`. */
export function generatePair(extractable: boolean): Promise<{ key: Bytes; secret?: Bytes; decapsulate: Decapsulate }> {
  if (platformKeys) return platformKeys.generatePair(extractable);
  return withSuite(async (suite) => {
    const pair = await suite.GenerateKeyPair(extractable);
    return {
      key: (await suite.SerializePublicKey(pair.publicKey)) as Bytes,
      secret: extractable ? ((await suite.SerializePrivateKey(pair.privateKey)) as Bytes) : undefined,
      decapsulate: (enc, info) => decapsulate(suite, pair, enc, info),
    };
  });
}

/** Makes a new AES key, and the encapsulation from which the owner of `prekey` gets it. */
export function encapsulate(prekey: Bytes, info: Bytes): Promise<{ enc: Bytes; key: Bytes }> {
  if (platformKeys) return platformKeys.encapsulate(prekey, info);
  return withSuite(async (suite) => {
    const sent = await suite.SendExport(await suite.DeserializePublicKey(prekey), context, keySize, { info });
    return { enc: sent.encapsulatedSecret as Bytes, key: sent.exportedSecret as Bytes };
  });
}

export function decapsulate(suite: Suite, pair: KeyPair<never>, enc: Bytes, info: Bytes): Promise<Bytes> {
  return suite.ReceiveExport(pair, enc, context, keySize, { info }) as Promise<Bytes>;
}

/** Downloads the script suite if this browser needs it. WebCrypto is withheld from insecure origins. */
export async function prepareSuite(): Promise<void> {
  if (nativeWorks || platformKeys) return;
  try {
    // Node.js 20 refuses the ArrayBuffers of another realm, which is where jsdom tests run.
    await Promise.all([crypto.subtle.digest("SHA-256", new ArrayBuffer(0)), generatePair(false)]);
    nativeWorks = !fallback;
  } catch {
    fallback = (await loadFallbackCiphers()).x25519 as Suite;
  }
}

/** WebKitGTK refuses about one key in a hundred. */
export async function withSuite<T>(task: (suite: Suite) => Promise<T>): Promise<T> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await task(fallback ?? native);
    } catch (error) {
      if (fallback || attempt === nativeAttempts) throw error;
    }
  }
}
