// What a member sends of the changes that it has held back.
import assert from "node:assert/strict";
import { test } from "node:test";
import { applyUpdate, Doc } from "yjs";
import { RangeSet } from "../../src/adapters/yjs/ranges.ts";
import { Replica } from "../../src/adapters/yjs/replica.ts";

test("held changes cross the link once, although a comparison ends before their release", () => {
  let unreached = 0;
  const room = { status: "reconnecting", self: {}, others: [{}], progress: () => ({ unreached }) };
  const broadcasts: Uint8Array[] = [];
  const channel = { send: (_kind: number, update: Uint8Array) => broadcasts.push(update) };
  const hooks = { sent() {}, retry() {}, saves: () => false, stored: () => undefined, isSynced: () => true };
  const doc = new Doc();
  const replica = new Replica(room as never, channel as never, doc, "remote", hooks as never);
  replica.start();
  doc.getText().insert(0, "lost");
  unreached = 100;
  doc.getText().insert(4, "x".repeat(50_000));

  const all = { insertions: [{ client: doc.clientID, start: 0, end: 50_004 }], deletions: new RangeSet() };
  const remainder = replica.encode(all, true)!;
  replica.release(true);

  const other = new Doc();
  applyUpdate(other, remainder);
  assert.equal(other.getText().toString(), "lost");
  applyUpdate(other, broadcasts.at(-1)!);
  assert.equal(other.getText().toString(), doc.getText().toString());
});
