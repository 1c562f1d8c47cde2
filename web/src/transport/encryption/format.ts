// The formats of docs/encryption.md. internal/relaycrypt has the same, and the vectors for both.
import { lastSegment } from "../../base/address.ts";
import { type Bytes, base64url, concat, fromBase64url, utf8 } from "../../base/bytes.ts";
import { flagsAt } from "../../base/frame.ts";
import { fingerprint, type Identity } from "../../base/identity.ts";

export const tagSize = 16;
export const maxCounter = 2 ** 24 - 1;
const keySize = 32;
const idSize = 4;
const signedPrekeySize = 128;
const introductionSize = 164;
const nonceSize = 12;
const formAt = 8;
const encryptedFlag = 0x80;

/** What follows the head of an encrypted frame. The bytes share memory with it. */
export interface Encrypted {
  /** The ciphertext and its tag. */
  readonly sealed: Bytes;
  readonly introduction: Bytes | undefined;
  readonly nonce: Bytes;
  readonly keyId: number;
  /** The ID of the recipient's key that the sender last used to open a frame. */
  readonly confirmed: number;
  readonly counter: number;
}

/** The ID of a prekey or an encapsulation: its first four bytes. */
export function idOf(bytes: Bytes, at = 0): number {
  return ((bytes[at]! << 24) | (bytes[at + 1]! << 16) | (bytes[at + 2]! << 8) | bytes[at + 3]!) >>> 0;
}

export function isEncrypted(head: Bytes): boolean {
  return (head[flagsAt(head)]! & encryptedFlag) !== 0;
}

export function toggleEncrypted(head: Bytes): void {
  head[flagsAt(head)]! ^= encryptedFlag;
}

export function writeNonce(keyId: number, confirmed: number, introduced: boolean, counter: number): Bytes {
  const nonce = new Uint8Array(nonceSize);
  for (let i = 0, shift = 24; i < idSize; i++, shift -= 8) {
    nonce[i] = keyId >>> shift;
    nonce[idSize + i] = confirmed >>> shift;
    nonce[formAt + i] = counter >>> shift;
  }
  nonce[formAt] = Number(introduced);
  return nonce;
}

/** Undefined if the trailer is malformed. */
export function readEncrypted(rest: Bytes): Encrypted | undefined {
  const nonceAt = rest.length - nonceSize;
  const form = rest[nonceAt + formAt]!;
  const end = nonceAt - form * introductionSize;
  if (!(form <= 1 && end >= tagSize)) return undefined;
  return {
    sealed: rest.subarray(0, end),
    introduction: form ? rest.subarray(end, nonceAt) : undefined,
    nonce: rest.subarray(nonceAt),
    keyId: idOf(rest, nonceAt),
    confirmed: idOf(rest, nonceAt + idSize),
    counter: idOf(rest, nonceAt + formAt) & maxCounter,
  };
}

/** HPKE's `info`. */
export function infoOf(sender: string, recipient: string, recipientPrekey: Bytes): Bytes {
  return concat([utf8(`hyroute relay 1\n${sender}\n${recipient}\n`), recipientPrekey]);
}

export async function signPrekey(identity: Identity, runtime: string, prekey: Bytes): Promise<string> {
  const signature = await identity.signBytes(prekeyText(runtime, prekey));
  return base64url(concat([fromBase64url(identity.key, keySize)!, prekey, signature]));
}

/** The prekey in a signed one, not yet verified. */
export function prekeyIn(signed: unknown): Bytes | undefined {
  return fromBase64url(signed, signedPrekeySize)?.slice(keySize, 2 * keySize);
}

/** Whether `runtime` has signed the prekey. */
export async function verifyPrekey(verifier: Identity, runtime: string, signed: unknown): Promise<boolean> {
  const bytes = fromBase64url(signed, signedPrekeySize);
  return !!bytes && verify(verifier, runtime, bytes, (prekey) => prekeyText(runtime, prekey));
}

/** What a recipient needs to derive a key and to know its sender. `info` ends with the recipient's prekey. */
export async function writeIntroduction(identity: Identity, info: Bytes, enc: Bytes, prekey: Bytes): Promise<Bytes> {
  const signature = await identity.signBytes(concat([info, enc, prekey]));
  const recipientId = info.subarray(-keySize, idSize - keySize);
  return concat([recipientId, enc, fromBase64url(identity.key, keySize)!, prekey, signature]);
}

export function readIntroduction(bytes: Bytes): { recipientId: number; enc: Bytes; prekey: Bytes } {
  const field = (index: number): Bytes => bytes.slice(idSize + index * keySize, idSize + (index + 1) * keySize);
  return { recipientId: idOf(bytes), enc: field(0), prekey: field(2) };
}

export function verifyIntroduction(verifier: Identity, sender: string, info: Bytes, bytes: Bytes): Promise<boolean> {
  const { enc } = readIntroduction(bytes);
  return verify(verifier, sender, bytes.subarray(idSize + keySize), (prekey) => concat([info, enc, prekey]));
}

function prekeyText(runtime: string, prekey: Bytes): Bytes {
  return concat([utf8(`hyroute prekey 1\n${runtime}\n`), prekey]);
}

/** `bytes` are a public key, a prekey and a signature. The key must be the one that the runtime's URL names. */
async function verify({ scheme }: Identity, runtime: string, bytes: Bytes, text: (prekey: Bytes) => Bytes) {
  const key = bytes.slice(0, keySize);
  const [id, signed] = await Promise.all([
    fingerprint(scheme, key),
    scheme.verify(key, bytes.slice(2 * keySize), text(bytes.subarray(keySize, 2 * keySize))),
  ]);
  return signed && id === lastSegment(runtime);
}
