import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { fromHex, fromUtf8, hex, utf8 } from "../../src/base/bytes.ts";
import type { EventQueue } from "../../src/layers/rooms/event-queue.ts";
import { Roster } from "../../src/layers/rooms/roster.ts";
import { Secret } from "../../src/layers/rooms/secret.ts";
import type { Member } from "../../src/layers/rooms/types.ts";
import type { Batch } from "../../src/layers/rooms/wire.ts";

const v = JSON.parse(readFileSync(new URL("../../../internal/roomwire/testdata/secret.json", import.meta.url), "utf8"));
const secret = new Secret(v.secret, v.room);

test("a secret opens the shared vectors, and what it seals itself", () => {
  assert.equal(secret.check, v.check);
  assert.equal(fromUtf8(secret.open(v.stored.context, fromHex(v.stored.sealed)!)!), v.stored.plain);
  const [opener, sealer] = [secret.opener(v.sender), secret.sealer(v.sender)];
  for (const { state, sealed, stale = false } of v.states) {
    assert.deepEqual(opener.state(v.address, sealed), { state, stale });
    assert.deepEqual(secret.opener(v.sender).state(v.address, sealer.state(v.address, state))?.state, state);
  }
  for (const batch of v.batches) {
    const body = fromHex(batch.body);
    const opened = opener.batch({ ...batch, body: fromHex(batch.sealed) }, v.recipient);
    assert.deepEqual(opened, { body, missed: batch.missed ?? false });
    const counts = batch.counts && fromHex(batch.counts);
    const sealed = sealer.batch({ ...batch, counts, body, recipient: batch.to ? v.recipient : "" });
    assert.equal(hex(sealed).length, batch.sealed.length);
    assert.deepEqual(secret.opener(v.sender).batch({ ...batch, body: sealed }, v.recipient)?.body, body);
  }
});

test("a number in the nonce", () => {
  const { context, plain, number, sealed } = v.numbered;
  assert.equal(hex(secret.sealNumbered(context, utf8(plain), number)), sealed);
  assert.equal(secret.numberOf(context, fromHex(`00${sealed}`)!.subarray(1), utf8(plain)), number);
  assert.equal(secret.numberOf(context, secret.seal(context, utf8(plain)), utf8(plain)), 0);
});

test("a member that was forgotten cannot be replayed", () => {
  const got: string[] = [];
  const events = { push: (name: string) => name === "gap" && got.push(name), pushBatch: () => got.push("message") };
  const roster = new Roster({ id: v.recipient } as Member, events as unknown as EventQueue, secret, () => {});
  const visit = (id: string, number: number, view?: number): void => {
    const sealer = secret.sealer(id);
    roster.update({ type: "member", id, number, address: v.address, state: sealer.state(v.address, null) });
    const batch = {
      seq: 1,
      view: view ?? 0,
      to: 0,
      key: "",
      body: utf8("\x09hi"),
      recipient: "",
      position: 0,
      messages: 1,
    };
    if (view) roster.receive(roster.peers.get(number), { ...batch, body: sealer.batch(batch) }, "relay");
    roster.remove(roster.peers.get(number), "left");
  };
  roster.welcome({ type: "welcome", number: 1 });
  visit(v.sender, 2, 2);
  for (let i = 0; i < 4096; i++) visit(`other ${i}`, 3 + i);
  visit(v.sender, 5000, 2);
  visit("newcomer", 5001, 5001);
  assert.deepEqual(got, ["message", "gap", "message"]);
});

test("everything about a batch is authenticated", () => {
  // Without the padding.
  const batch: Batch = { ...v.batches[2], body: fromHex(v.batches[2].sealed)!.slice(0, -1) };
  const opener = secret.opener(v.sender);
  const flipped = Array.from({ length: 8 * batch.body.length }, (_, bit) => ({
    body: batch.body.map((byte, i) => (i === bit >> 3 ? byte ^ (1 << (bit % 8)) : byte)),
  }));
  const bodies = [{ body: utf8("\x09hi") }, { body: utf8("") }, ...flipped];
  for (const change of [{ seq: 4 }, { view: 3 }, { to: 0 }, { key: "k" }, ...bodies])
    assert.equal(opener.batch({ ...batch, ...change }, v.recipient), undefined);
  assert.equal(opener.batch(batch, v.sender), undefined);
  const others = [new Secret(v.secret, "other"), new Secret("other", v.room)].map((other) => other.opener(v.sender));
  for (const other of [secret.opener(v.recipient), ...others]) assert.equal(other.batch(batch, v.recipient), undefined);
  assert.ok(opener.batch(batch, v.recipient));
  assert.equal(opener.state("hyperty://example.com/eve", v.states[0].sealed), undefined);
  assert.equal(secret.open("snapshot 8", secret.seal("snapshot 7", utf8(""))), undefined);
});
