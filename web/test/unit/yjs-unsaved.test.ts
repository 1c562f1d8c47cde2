// What the Yjs provider takes for saved, against a model of the log.
import assert from "node:assert/strict";
import { test } from "node:test";
import * as Y from "yjs";
import { seeds } from "../../../internal/testbed/tier.mjs";
import { Changes } from "../../src/adapters/yjs/changes.ts";
import { encodeEntries, historyOf } from "../../src/adapters/yjs/log-entries.ts";
import { type Pending, Unsaved } from "../../src/adapters/yjs/unsaved.ts";
import type { RoomLogItem } from "../../src/index.ts";

const provider = {};

function member() {
  const doc = new Y.Doc();
  const changes = new Changes(doc, provider, () => undefined);
  return { doc, changes, unsaved: new Unsaved(doc, provider, changes), read: 0, states: [] as Uint8Array[] };
}

const encode = (unsaved: Unsaved, pending: readonly Pending[] = unsaved.pending): Uint8Array[] =>
  encodeEntries(unsaved.doc, unsaved.select(pending), historyOf(unsaved.doc)).map(({ update }) => update);

function readBack(unsaved: Unsaved, entries: Uint8Array[]): void {
  const items = entries.map((value) => ({ type: "entry", value, position: "1.1" }) as RoomLogItem);
  unsaved.apply(items, (_, why) => assert.fail(why));
  unsaved.reached("1.1");
}

function documentOf(updates: Uint8Array[]): Y.Doc {
  const doc = new Y.Doc();
  for (const update of updates) Y.applyUpdate(doc, update);
  return doc;
}

/** An update that the document could not apply is not in it. */
const contains = (doc: Y.Doc, update: Uint8Array): boolean => {
  const { structs, ds } = Y.decodeUpdate(update);
  const deleted = Y.createDeleteSetFromStructStore(doc.store);
  const has = (client: number, clock: number): boolean => clock < Y.getState(doc.store, client);
  const isGone = (client: number, clock: number): boolean =>
    !has(client, clock) || Y.isDeleted(deleted, Y.createID(client, clock));
  return (
    structs.every(({ id, length }) => has(id.client, id.clock + length - 1)) &&
    [...ds.clients].every(([client, items]) => items.every(({ clock }) => isGone(client, clock)))
  );
};

function edit(doc: Y.Doc, random: (below: number) => number): void {
  const [text, map] = [doc.getText(), doc.getMap("map")];
  const kind = random(5);
  if (kind === 0 && text.length > 0) text.delete(random(text.length), 1);
  else if (kind === 1) map.set(`key ${random(3)}`, Y.Array.from([1, 2]));
  else if (kind === 2) (map.get(`key ${random(3)}`) as Y.Array<number> | undefined)?.push([3]);
  else text.insert(random(2) ? text.length : random(text.length + 1), "ab");
}

test("a change counts as saved only when the log has it and all that it builds on, and saving ends", () => {
  for (const seed of seeds(25)) {
    let state = seed * 7919;
    const random = (below: number): number => {
      state = (state * 48271) % 2147483647;
      return state % below;
    };
    const members = [member(), member(), member()];
    let log: Uint8Array[] = [];
    for (const { doc, states, changes } of members) {
      doc.clientID = random(1e6);
      doc.on("update", (update: Uint8Array, origin: unknown) => {
        if (origin !== provider) states[changes.last] = update;
      });
    }
    const read = (one: ReturnType<typeof member>): void => {
      readBack(one.unsaved, log.slice(one.read));
      one.read = log.length;
    };
    const save = ({ unsaved }: ReturnType<typeof member>, all: boolean): void => {
      const pending = unsaved.pending.slice(all ? 0 : -1); // an earlier one may be refused, or wait its turn
      if (pending.length > 0) log.push(...encode(unsaved, pending));
    };

    for (let step = 0; step < 80; step++) {
      const one = members[random(3)]!;
      const action = random(100);
      if (action < 45) edit(one.doc, random);
      else if (action < 75) read(one);
      else if (action < 97) save(one, random(2) === 0);
      else {
        log = [];
        for (const other of members) {
          other.read = 0;
          other.unsaved.lost(random(3) > 0); // it may be read-only at this moment
        }
      }
      const stored = documentOf(log);
      (one.changes.unsynced === 0 ? one.states : []).forEach((saved) => {
        assert.ok(contains(stored, saved), `seed ${seed}, step ${step}`);
      });
    }

    for (const one of members) {
      // Reading can release edits that had waited for others.
      read(one);
      save(one, true);
      read(one);
      assert.deepEqual([one.changes.unsynced, one.unsaved.pending], [0, []], `seed ${seed}`);
    }
    for (const one of members) {
      read(one);
      assert.ok(Y.equalSnapshots(Y.snapshot(one.doc), Y.snapshot(documentOf(log))), `seed ${seed}`);
      assert.equal(one.doc.getText().toString(), documentOf(log).getText().toString());
    }
  }
});

test("an entry does not repeat earlier deletions, and a large change is split", () => {
  const { doc, unsaved } = member();
  const list = doc.getArray();
  for (let i = 0; i < 3000; i++) list.insert(0, [new Uint8Array(2000)]);
  for (let i = 0; i < 1000; i++) list.delete(i);
  doc.getText("text").insert(0, `a${"😀".repeat(600_000)}b`);
  for (let i = 0; i < 5; i++) doc.getArray("rows").push([`${i}`.repeat(500_000)]);
  const entries = encode(unsaved);
  assert.ok(entries.every(({ length }) => length <= 2 ** 20));
  const copy = documentOf(entries);
  assert.equal(copy.getArray().length, 2000);
  assert.ok(copy.getText("text").toString() === doc.getText("text").toString());
  assert.ok(copy.getArray("rows").toArray().join() === doc.getArray("rows").toArray().join());

  readBack(unsaved, entries);
  list.delete(0);
  assert.ok(encode(unsaved)[0]!.length < 16);
});

test("a long time offline takes few records, which still have every edit", () => {
  const doc = new Y.Doc();
  const changes = new Changes(doc, "room", () => undefined);
  const unsaved = new Unsaved(doc, "room", changes);
  const stored = new Y.Doc();
  const type = (keys: number): void => {
    for (let key = 0; key < keys; key++) {
      if (key % 8 === 7) doc.getText().delete(0, 1);
      else doc.getText().insert(0, "k");
    }
  };
  const encode = () => encodeEntries(doc, unsaved.select(unsaved.pending), () => false)[0]!.update;
  const readBack = (value: Uint8Array, position: string): void => {
    Y.applyUpdate(stored, value);
    unsaved.apply([{ type: "entry", value, position }], assert.fail);
    unsaved.reached(position);
  };

  type(5000);
  assert.ok(unsaved.pending.length <= 256);
  const first = encode();
  type(1000);
  readBack(first, "1.1");
  assert.equal(changes.unsynced, 1000);
  readBack(encode(), "1.2");
  assert.equal(changes.unsynced, 0);
  assert.equal(stored.getText().toString(), doc.getText().toString());
});

test("a position covers the entries that are read while a destroyed provider leaves", () => {
  const doc = new Y.Doc();
  const unsaved = new Unsaved(doc, "room", new Changes(doc, "room", () => undefined));
  const author = new Y.Doc();
  author.getText().insert(0, "late");
  unsaved.stop();
  unsaved.apply([{ type: "entry", value: Y.encodeStateAsUpdate(author), position: "1.1" }], assert.fail);
  assert.ok(unsaved.stored.ids.insertions.has({ client: author.clientID, start: 0, end: 4 }));
});
