import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { base32, base64url, fromBase64url, fromHex, utf8 } from "../../src/base/bytes.ts";
import { scheme as plain } from "../../src/base/ed25519.ts";
import { User } from "../../src/base/user.ts";
import { claimKey } from "../../src/storage/keystore.ts";
import { HyrouteError } from "../../src/base/errors.ts";
import { Identity } from "../../src/base/identity.ts";
import { webCrypto } from "../../src/base/scheme.ts";
import { nodeKeys } from "../../src/node/keys.ts";
import { signSignal, verifySignal } from "../../src/base/signature.ts";

interface Vectors {
  keys: { seed: string; public: string; id: string }[];
  opens: { seed: string; nonce: string; runtime: string; domain: string; text: string; signature: string }[];
  signals: { seed: string; from: string; to: string; kind: string; attempt: number; value: string; signature: string }[];
}

const vectors = JSON.parse(readFileSync(new URL("../../../identity/testdata/vectors.json", import.meta.url), "utf8")) as Vectors;
const claim = () => claimKey(() => {}, () => {}, async () => new User(undefined), false);
const load = (seed: string) => Identity.load(fromHex(seed)!, claim);

test("keys, opens and signals agree with the shared vectors", async () => {
  assert.ok(vectors.keys.length > 2 && vectors.opens.length > 1 && vectors.signals.length > 1);
  for (const v of vectors.keys) {
    const identity = await load(v.seed);
    assert.equal(identity.key, v.public);
    assert.equal(identity.id, v.id);
  }
  for (const v of vectors.opens) assert.equal(await (await load(v.seed)).signOpen(v.nonce, v.runtime, v.domain), v.signature);
  for (const v of vectors.signals) {
    const identity = await load(v.seed);
    assert.equal(await signSignal(identity, v), v.signature);
    assert.ok(await verifySignal(identity, v, identity.key, v.signature));
  }
});

test("all schemes make the same keys and signatures", async () => {
  for (const v of vectors.opens) {
    const seed = fromHex(v.seed)!;
    for (const scheme of [webCrypto, plain, nodeKeys()!.ed25519!]) {
      const pair = await scheme.fromSeed(seed);
      const signature = await scheme.sign(pair.secret, utf8(v.text));
      assert.equal(base64url(signature), v.signature);
      assert.ok(await scheme.verify(pair.public, signature, utf8(v.text)));
      assert.equal(await scheme.verify(pair.public, signature, utf8(v.text + " ")), false);
      assert.equal(await scheme.verify(new Uint8Array(32).fill(255), signature, utf8(v.text)), false);
      const drawn = await scheme.generate();
      assert.ok(await scheme.verify(drawn.public, await scheme.sign(drawn.secret, seed), seed));
    }
  }
});

test("a signal that was changed in any field does not verify", async () => {
  const v = vectors.signals[0]!;
  const identity = await load(v.seed);
  const other = await load(vectors.keys[1]!.seed);
  const changed = [
    { ...v, to: v.from }, { ...v, kind: "bye" }, { ...v, kind: v.kind + "\n" }, { ...v, attempt: v.attempt + 1 }, { ...v, value: v.value + "x" }, { ...v, from: v.from + "/p2p" },
    { ...v, from: v.to },
  ];
  for (const signal of changed) assert.equal(await verifySignal(identity, signal, identity.key, v.signature), false);
  assert.equal(await verifySignal(identity, v, other.key, v.signature), false);
  assert.equal(await verifySignal(identity, v, other.key, await signSignal(other, v)), false, "the key is not the one that the sender's URL names");
  for (const bad of [undefined, 5, "", "x", v.signature + "A", v.signature.slice(0, -1)]) {
    assert.equal(await verifySignal(identity, v, identity.key, bad), false);
    assert.equal(await verifySignal(identity, v, bad, v.signature), false);
  }
});

test("a seed has 32 bytes", async () => {
  await assert.rejects(Identity.load(new Uint8Array(31), claim), (error) => error instanceof HyrouteError && error.code === "bad-option");
});

test("a seed that WebCrypto refuses gives the same identity and signatures", async (t) => {
  t.mock.method(crypto.subtle, "importKey", () => Promise.reject(new DOMException("refused", "DataError")));
  for (const v of vectors.keys) assert.equal((await load(v.seed)).id, v.id);
  for (const v of vectors.opens) assert.equal(await (await load(v.seed)).signOpen(v.nonce, v.runtime, v.domain), v.signature);
});

test("a failed key generation is retried with WebCrypto", async (t) => {
  t.mock.method(crypto.subtle, "generateKey", () => Promise.reject(new DOMException("failed", "OperationError")), { times: 1 });
  assert.equal((await Identity.load(undefined, claim)).scheme, webCrypto);
});

test("base64url has one form for each value, and base32 that of RFC 4648", () => {
  for (const size of [0, 1, 2, 3, 20, 32, 64]) {
    const bytes = Uint8Array.from(randomBytes(size));
    assert.equal(base64url(bytes), Buffer.from(bytes).toString("base64url"));
    assert.deepEqual(fromBase64url(base64url(bytes), size), bytes);
  }
  for (const [text, size] of [["AB", 1], ["AA==", 1], ["A", 1], ["+/", 1], ["AAA", 1]] as const) assert.equal(fromBase64url(text, size), undefined, text);
  const known: [string, string][] = [["", ""], ["f", "my"], ["fo", "mzxq"], ["foo", "mzxw6"], ["foob", "mzxw6yq"], ["fooba", "mzxw6ytb"], ["foobar", "mzxw6ytboi"]];
  for (const [plainText, text] of known) assert.equal(base32(utf8(plainText)), text);
});
