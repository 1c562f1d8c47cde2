// The keys of node:crypto against those of WebCrypto. The test vectors are in identity and encryption-vectors.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Point } from "@noble/ed25519";
import { concat, fromHex, utf8 } from "../../src/base/bytes.ts";
import { webCrypto } from "../../src/base/scheme.ts";
import { nodeKeys } from "../../src/node/keys.ts";
import * as web from "../../src/transport/encryption/hpke.ts";

const node = nodeKeys()!;
const info = utf8("info");
const platforms = { "node:crypto": node, WebCrypto: web };

for (const [from, sender] of Object.entries(platforms)) {
  for (const [to, recipient] of Object.entries(platforms)) {
    test(`${to} gets the key that ${from} has encapsulated`, async () => {
      const pair = await recipient.generatePair(true);
      const { enc, key } = await sender.encapsulate(pair.key, info);
      assert.deepEqual(await pair.decapsulate(enc, info), key);
      assert.deepEqual(await node.importPair(pair.key, pair.secret!)(enc, info), key);
      assert.notDeepEqual(await pair.decapsulate(enc, utf8("other")), key);
    });
  }

  test(`${from} refuses X25519 keys of small order or a wrong size`, async () => {
    const pair = await sender.generatePair(false);
    assert.equal(pair.secret, undefined);
    for (const text of [
      "00".repeat(32),
      `01${"00".repeat(31)}`,
      "e0eb7a7c3b41b8ae1656e3faf19fc46ada098deb9c32b1fd866205165f49b800",
      "5f9c95bca3508c24b1d0b1559c83ef5b04445cc4581c8e86d8224eddd09f1157",
      ...["ec", "ed", "ee"].map((first) => `${first}${"ff".repeat(30)}7f`),
      "09".repeat(31),
      "09".repeat(33),
    ]) {
      await assert.rejects(sender.encapsulate(fromHex(text)!, info), text);
      await assert.rejects(pair.decapsulate(fromHex(text)!, info), text);
    }
  });
}

test("nobody can sign for an Ed25519 key of small order", async () => {
  const generator = Point.fromHex("c7176a703d4dd84fba3c0b760d10670f2a2053fa2c39ccc64ec7fd7792ac037a");
  // With R = B and S = 1, the equation holds whenever the hash is a multiple of the key's order.
  const signature = concat([Uint8Array.from(Point.BASE.toBytes()), Uint8Array.of(1), new Uint8Array(31)]);
  let point = generator;
  for (let i = 0; i < 8; i++) {
    const key = Uint8Array.from(point.toBytes());
    for (let n = 0; n < 64; n++) assert.equal(await node.ed25519!.verify(key, signature, utf8(`${n}`)), false);
    point = point.add(generator);
  }
});

test("a signature of a wrong size is invalid, and the hashes agree", async () => {
  const scheme = node.ed25519!;
  const pair = await scheme.generate();
  const signature = await scheme.sign(pair.secret, info);
  assert.ok(await webCrypto.verify(pair.public, signature, info));
  assert.equal(await scheme.verify(pair.public, signature.subarray(1), info), false);
  assert.equal(await scheme.verify(pair.public.subarray(1), signature, info), false);
  assert.deepEqual(await scheme.sha256(info), await webCrypto.sha256(info));
});
