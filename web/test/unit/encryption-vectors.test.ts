// The test vectors that the Go implementation passes too, with each cipher and each X25519 of this one.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { type TestContext, test } from "node:test";
import type { CipherSuite } from "hpke";
import { type Bytes, fromHex, hex, utf8 } from "../../src/base/bytes.ts";
import { x25519 as suite } from "../../src/base/fallback-ciphers.ts";
import { cutFrame } from "../../src/base/frame.ts";
import { Identity } from "../../src/base/identity.ts";
import { usePlatformKeys } from "../../src/base/platform-keys.ts";
import { nodeKeys } from "../../src/node/keys.ts";
import { SavedKeys } from "../../src/storage/saved-keys.ts";
import { scriptCipher } from "../../src/transport/encryption/aes-gcm.ts";
import { createCipher } from "../../src/transport/encryption/cipher.ts";
import * as format from "../../src/transport/encryption/format.ts";
import { FrameWriter } from "../../src/transport/encryption/frame-writer.ts";
import { PeerTable } from "../../src/transport/encryption/peer-table.ts";
import { Prekeys } from "../../src/transport/encryption/prekeys.ts";
import { FrameBuffers } from "../../src/transport/frame-buffers.ts";
import { Outflow } from "../../src/transport/outflow.ts";

const file = new URL("../../../internal/relaycrypt/testdata/vectors.json", import.meta.url);
const { sender, recipient, frames, rejected, ...vectors } = JSON.parse(readFileSync(file, "utf8"));
const bytes = (text: string): Bytes => fromHex(text)!;
const identityOf = (party: { seed: string }) => Identity.load(bytes(party.seed), () => assert.fail());
const { enc } = format.readIntroduction(bytes(vectors.introduction));

async function open(prekeys: Prekeys, encrypted: string, from: string = sender.url): Promise<string | undefined> {
  const [head, rest] = cutFrame(bytes(encrypted))!;
  const frame = format.readEncrypted(rest);
  const opened = frame && (await prekeys.open(from, head, frame));
  return opened && prekeys.accept(opened, frame.counter) !== "replayed" ? hex(opened.plaintext) : undefined;
}

async function recipientKeys(): Promise<Prekeys> {
  const { url, signedPrekey, prekeyPrivate } = recipient;
  const prekeys = new Prekeys(url, await identityOf(recipient), true);
  const saved = new SavedKeys({ runtime: url, prekeys: [[signedPrekey, prekeyPrivate, 0, []]], peers: [] });
  saved.attach(url, prekeys, new PeerTable());
  return prekeys;
}

/** Runs a test with the keys of WebCrypto, and with those of node:crypto. */
function testWithEachKeys(name: string, body: (t: TestContext) => Promise<void>): void {
  for (const [kind, keys] of Object.entries({ WebCrypto: undefined, "node:crypto": nodeKeys()! })) {
    test(`${name} (keys of ${kind})`, (t) => {
      usePlatformKeys(keys);
      return body(t);
    });
  }
}

testWithEachKeys("a signed prekey holds only for its runtime", async () => {
  const identity = await identityOf(sender);
  assert.equal(await format.signPrekey(identity, sender.url, bytes(sender.prekey)), sender.signedPrekey);
  assert.ok(await format.verifyPrekey(identity, recipient.url, recipient.signedPrekey));
  for (const url of [sender.url, recipient.url.replace(".org", ".com")]) {
    assert.ok(!(await format.verifyPrekey(identity, url, recipient.signedPrekey)));
  }
});

testWithEachKeys("the introduction and the key, with and without WebCrypto", async () => {
  const [prekey, secret] = [bytes(recipient.prekey), bytes(recipient.prekeyPrivate)];
  const info = format.infoOf(sender.url, recipient.url, prekey);
  assert.equal(hex(info), vectors.info);
  const introduction = await format.writeIntroduction(await identityOf(sender), info, enc, bytes(sender.prekey));
  assert.equal(hex(introduction), vectors.introduction);
  assert.equal(hex(await (await recipientKeys()).current!.decapsulate(enc, info)), vectors.key);
  const script = suite as CipherSuite;
  const privateKey = await script.DeserializePrivateKey(secret, true);
  assert.equal(hex(await script.ReceiveExport(privateKey, enc, utf8("frame key"), 16, { info })), vectors.key);
});

for (const kind of ["node:crypto", "WebCrypto", "script"]) {
  testWithEachKeys(`frames with the cipher of ${kind}`, async (t) => {
    if (kind === "WebCrypto") t.mock.method(process, "getBuiltinModule", () => undefined);
    const secret = bytes(vectors.key);
    const cipher = kind === "script" ? scriptCipher(secret) : await createCipher(secret);
    const prekeys = await recipientKeys();
    for (const { head, payload, confirmed, counter, introduced, encrypted } of frames) {
      const written = await new Promise<Bytes>((send) => {
        const socket = { send, readyState: 1, bufferedAmount: 0 } as unknown as WebSocket;
        const link = { socket, out: new Outflow(socket, () => {}), features: { prekeys: true } };
        const introduction = introduced ? bytes(vectors.introduction) : undefined;
        new FrameWriter(link, new FrameBuffers(), () => assert.fail()).encrypt(
          1,
          { head: bytes(head), size: payload.length / 2, fill: (to, at) => to.set(bytes(payload), at) },
          { id: format.idOf(enc), secret, cipher, introduction, counter: counter - 1 },
          confirmed,
        );
      });
      assert.equal(hex(written), `0201${encrypted}`);
      const [additional, rest] = cutFrame(bytes(encrypted))!;
      const { nonce, sealed } = format.readEncrypted(rest)!;
      assert.equal(hex((await cipher.open(nonce, additional, sealed))!), payload);
      assert.equal(await cipher.open(nonce, bytes(head), sealed), undefined);
      assert.equal(await open(prekeys, encrypted), payload);
      assert.equal(await open(prekeys, encrypted), undefined, "a replay");
    }
  });
}

testWithEachKeys("altered frames, and those of another sender, are dropped and leave no key", async () => {
  const prekeys = await recipientKeys();
  for (const [name, frame] of Object.entries<string>(rejected))
    assert.equal(await open(prekeys, frame), undefined, name);
  assert.equal(await open(prekeys, frames[0].encrypted, recipient.url), undefined);
  assert.equal(prekeys.derived, 0);
});
