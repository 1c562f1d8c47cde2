// Tables whose keys come and go, in situations that the endurance test (e2e/internal/soak/endurance) does not reach.
import assert from "node:assert/strict";
import { test } from "node:test";
import { maxEarlySlots } from "../../src/layers/rooms/early-copies.ts";
import type { EventQueue } from "../../src/layers/rooms/event-queue.ts";
import { Roster } from "../../src/layers/rooms/roster.ts";
import { Cursor } from "../../src/layers/rooms/stored/cursor.ts";
import { type CarrierOptions, Carriers, type FirstStub } from "../../src/transport/carriers.ts";
import { PeerTable } from "../../src/transport/encryption/peer-table.ts";

test("early copies go on after gaps have swallowed any number of keys", () => {
  const delivered: number[] = [];
  const events: Partial<EventQueue> = { push: () => undefined, pushBatch: (_, { seq }) => delivered.push(seq) };
  const self = { id: "a", address: "a", runtime: "a", user: undefined, state: undefined, readOnly: false };
  const roster = new Roster(self, events as EventQueue, undefined, assert.fail);
  roster.welcome({ type: "welcome", number: 1 });
  roster.update({ type: "member", number: 2, id: "b", address: "b" });
  const sender = roster.peers.get(2);
  for (let seq = 1; seq <= 2 * maxEarlySlots; seq++) {
    const batch = { seq, view: 2, to: 0, key: `key ${seq}`, body: Uint8Array.of(4, 7) };
    roster.receiveCopy(sender, batch, "direct");
    roster.receive(sender, { ...batch, key: "", body: new Uint8Array() }, "relay");
    roster.receiveCopy(sender, batch, "direct");
    assert.deepEqual(delivered.splice(0), [seq]);
  }
});

test("a follower of a log keeps the marks of the latest writers only", () => {
  const cursor = new Cursor();
  const steady = 1;
  const visitors = Array.from({ length: 10_000 }, (_, i) => 2 + i);
  cursor.setMarks([]);
  for (const [i, visitor] of visitors.entries()) {
    cursor.takeStored(steady, i + 1);
    cursor.takeStored(visitor, 1);
    assert.equal(cursor.expected(steady), i + 2);
  }
  const remembered = visitors.filter((visitor) => cursor.expected(visitor) === 2);
  assert.deepEqual(remembered.slice(-2000), visitors.slice(-2000));
  assert.ok(remembered.length <= 4096, `${remembered.length} marks`);
});

test("the keys of departed and unused peers go, and those of the others stay", () => {
  const table = new PeerTable();
  table.get("former member");
  table.get("quiet");
  table.depart(table.get("returned"));
  table.get("returned").gone = false;
  table.depart(table.get("busy"));
  table.get("busy").tasks++;
  for (let i = 0; i < 1000; i++) table.depart(table.get(`visitor ${i}`));
  assert.equal(table.list().length, 4 + 256);
  for (let rotation = 0; rotation < 2; rotation++) {
    table.get("returned");
    table.dropUnused(new Set(["quiet", "visitor 999"]));
  }
  const kept = table.list().map(({ url }) => url);
  assert.deepEqual(kept, ["quiet", "returned", "busy"]);
});

test("a subscription that ends while its node restarts is forgotten", () => {
  const endpoints = new Set(["comm://a.example/kept/changes", "comm://a.example/closed/changes"]);
  const withdrawn: string[] = [];
  const nothing = (): void => undefined;
  let node!: Parameters<FirstStub["attach"]>[0];
  const attach = (hooks: typeof node): void => {
    node = hooks;
  };
  const carriers = new Carriers({
    domain: "a.example",
    first: { stub: { askSubscriptions: nothing }, attach },
    readiness: { nodeChanged: nothing, announce: nothing, withdraw: (list: string[]) => withdrawn.push(...list) },
    listensAt: (address: string) => endpoints.has(address),
    push: nothing,
  } as unknown as CarrierOptions);
  carriers.perform({ verb: "deploy-node-stub", stub: 1, domain: "a.example" });
  carriers.perform({ verb: "subscribe", job: 1, stub: 1, addresses: [...endpoints] });
  endpoints.delete("comm://a.example/closed/changes");
  node.push((stub) => ({ verb: "stub-changed", stub, status: "live" }));
  assert.deepEqual(withdrawn, ["comm://a.example/closed/changes"]);
});
