// Ed25519, SHA-256 and HPKE through node:crypto. WebCrypto in Node.js takes each step to another thread and back.
import { builtin, imitatesNode, type KeyObject, type NodeCrypto } from "../base/builtins.ts";
import { type Bytes, base64url, concat, fromBase64url, hex, utf8 } from "../base/bytes.ts";
import type { Scheme } from "../base/keys.ts";
import type { Decapsulate, PlatformKeys } from "../base/platform-keys.ts";
import { pkcs8Prefix } from "../base/scheme.ts";

const keySize = 32;
const frameKeySize = 16;
const empty = new Uint8Array();
// RFC 9180: the version and suite_id of DHKEM(X25519, HKDF-SHA256), and of HPKE with HKDF-SHA256 and export only.
const kemSuite = concat([utf8("HPKE-v1KEM"), Uint8Array.of(0, 0x20)]);
const hpkeSuite = concat([utf8("HPKE-v1HPKE"), Uint8Array.of(0, 0x20, 0, 1, 0xff, 0xff)]);
const baseMode = Uint8Array.of(0);
// The encodings of the Ed25519 points of small order, without the sign bit. Anybody can sign for such a key.
const smallOrder = new Set([
  "00".repeat(32),
  `01${"00".repeat(31)}`,
  ...["ec", "ed", "ee"].map((first) => `${first}${"ff".repeat(30)}7f`),
  "26e8958fc2b227b045c3f489f2ef98f0d5dfac05d3c63339b13802886d53fc05",
  "c7176a703d4dd84fba3c0b760d10670f2a2053fa2c39ccc64ec7fd7792ac037a",
]);

/** Undefined where node:crypto is missing, only imitated, or lacks the curves. */
export function nodeKeys(): PlatformKeys | undefined {
  if (imitatesNode()) return undefined;
  try {
    const node = builtin("crypto");
    generateX25519(node);
    // A key in IndexedDB stays with WebCrypto, whose secrets cannot be read out.
    return { ...hpke(node), ed25519: "indexedDB" in globalThis ? undefined : ed25519(node) };
  } catch {
    return undefined;
  }
}

/** Its secrets are seeds. */
function ed25519(node: NodeCrypto): Scheme {
  const imported = new WeakMap<Bytes, KeyObject>();
  const privateKey = (seed: Bytes): KeyObject => {
    const key = imported.get(seed) ?? importSeed(node, seed);
    imported.set(seed, key);
    return key;
  };
  const fromSeed: Scheme["fromSeed"] = async (seed) => {
    const secret = Uint8Array.from(seed);
    return { secret, public: fromBase64url(privateKey(secret).export({ format: "jwk" }).x, keySize)! };
  };
  return {
    fromSeed,
    generate: () => fromSeed(node.randomBytes(keySize)),
    sign: async (secret, data) => new Uint8Array(node.sign(null, data, privateKey(secret as Bytes))),
    async verify(key, signature, data) {
      if (hasSmallOrder(key) || hasSmallOrder(signature.subarray(0, keySize))) return false;
      try {
        return node.verify(null, data, publicKey(node, "Ed25519", key), signature);
      } catch {
        return false; // no point of the curve
      }
    },
    sha256: async (data) => new Uint8Array(node.createHash("sha256").update(data).digest()),
  };
}

function importSeed(node: NodeCrypto, seed: Bytes): KeyObject {
  return node.createPrivateKey({ key: Uint8Array.from([...pkcs8Prefix, ...seed]), format: "der", type: "pkcs8" });
}

function hasSmallOrder(point: Bytes): boolean {
  return smallOrder.has(hex(point.map((byte, i) => (i === keySize - 1 ? byte & 0x7f : byte))));
}

function publicKey(node: NodeCrypto, crv: string, key: Bytes): KeyObject {
  return node.createPublicKey({ key: { kty: "OKP", crv, x: base64url(key) }, format: "jwk" });
}

// The generator encodes the keys, because some versions of Node.js can deadlock when a generated key is exported.
function generateX25519(node: NodeCrypto): { key: Bytes; secret: Bytes } {
  const jwk = { format: "jwk" } as const;
  const { x, d } = node.generateKeyPairSync("x25519", { publicKeyEncoding: jwk, privateKeyEncoding: jwk }).privateKey;
  return { key: fromBase64url(x, keySize)!, secret: fromBase64url(d, keySize)! };
}

function importX25519(node: NodeCrypto, key: Bytes, secret: Bytes): KeyObject {
  const jwk = { kty: "OKP", crv: "X25519", x: base64url(key), d: base64url(secret) };
  return node.createPrivateKey({ key: jwk, format: "jwk" });
}

function hpke(node: NodeCrypto): Omit<PlatformKeys, "ed25519"> {
  const hmac = (key: Bytes, parts: Bytes[]): Bytes => node.createHmac("sha256", key).update(concat(parts)).digest();
  const extract = (suite: Bytes, salt: Bytes, label: string, input: Bytes): Bytes =>
    hmac(salt, [suite, utf8(label), input]);
  // No output is longer than one block of HKDF.
  const expand = (suite: Bytes, key: Bytes, label: string, info: Bytes, size: number): Bytes =>
    hmac(key, [Uint8Array.of(0, size), suite, utf8(label), info, Uint8Array.of(1)]).subarray(0, size);
  const pskIdHash = extract(hpkeSuite, empty, "psk_id_hash", empty);

  /** `own` is this end's private key, and `other` the other end's public one: `enc` or `prekey`. */
  function frameKey(own: KeyObject, other: Bytes, enc: Bytes, prekey: Bytes, info: Bytes): Bytes {
    const dh = node.diffieHellman({ privateKey: own, publicKey: publicKey(node, "X25519", other) });
    if (dh.every((byte) => byte === 0)) throw new Error("the X25519 key has a small order");
    const eaePrk = extract(kemSuite, empty, "eae_prk", dh);
    const shared = expand(kemSuite, eaePrk, "shared_secret", concat([enc, prekey]), keySize);
    const context = concat([baseMode, pskIdHash, extract(hpkeSuite, empty, "info_hash", info)]);
    const exporter = expand(hpkeSuite, extract(hpkeSuite, shared, "secret", empty), "exp", context, keySize);
    return new Uint8Array(expand(hpkeSuite, exporter, "sec", utf8("frame key"), frameKeySize));
  }

  function importPair(key: Bytes, secret: Bytes): Decapsulate {
    let own: KeyObject | undefined;
    return async (enc, info) => {
      own ??= importX25519(node, key, secret);
      return frameKey(own, enc, enc, key, info);
    };
  }

  return {
    importPair,
    async generatePair(extractable) {
      const { key, secret } = generateX25519(node);
      return { key, secret: extractable ? secret : undefined, decapsulate: importPair(key, secret) };
    },
    async encapsulate(prekey, info) {
      const { key: enc, secret } = generateX25519(node);
      return { enc, key: frameKey(importX25519(node, enc, secret), prekey, enc, prekey, info) };
    },
  };
}
