// The list behind `useRoomLog`, on a log whose items the test supplies.
import assert from "node:assert/strict";
import { test } from "node:test";
import { EntryList } from "../../src/adapters/react/entry-list.ts";
import type { RoomLog, RoomLogItem, RoomLogReadOptions } from "../../src/layers/rooms/stored/types.ts";

const entry = (id: string): RoomLogItem => ({ type: "entry", id, position: id }) as RoomLogItem;
const current: RoomLogItem = { type: "current", position: "now" };
const { signal } = new AbortController();

/** Each read yields the next script, in which an error is thrown and a promise is awaited. */
function logOf(...scripts: (RoomLogItem | Error | Promise<unknown>)[][]): RoomLog & { reads: RoomLogReadOptions[] } {
  const reads: RoomLogReadOptions[] = [];
  async function* read(options: RoomLogReadOptions): AsyncGenerator<RoomLogItem> {
    reads.push(options);
    for (const step of scripts.shift()!)
      if (step instanceof Error) throw step;
      else if (step instanceof Promise) await step;
      else yield step;
  }
  return { read, reads } as unknown as RoomLog & { reads: RoomLogReadOptions[] };
}

const idsOf = ({ state }: EntryList): string => state.entries.map(({ id }) => id).join("");

test("the list outlasts a membership and a gap, and starts anew with a lost log", async () => {
  const list = new EntryList();
  await list.follow(logOf([entry("a"), entry("b"), current]), 2, signal);
  const next = logOf([{ type: "gap", position: "" }, entry("e"), { type: "gap", id: "a", position: "" }, current]);
  await list.follow(next, 2, signal);
  assert.deepEqual([next.reads[0]!.after, idsOf(list), list.state.gaps], ["now", "be", 2]);

  const lost = Object.assign(new Error(), { reason: "log-lost" });
  await list.follow(logOf([lost], [entry("z"), current]), 2, signal);
  assert.deepEqual([idsOf(list), list.state.hasOlder], ["z", false]);
});

test("an entry that is erased while its page is in flight stays out", async () => {
  const list = new EntryList();
  await list.follow(logOf([entry("c"), entry("d"), current]), 2, signal);
  let arrive = (): void => undefined;
  const arrival = new Promise<void>((resolve) => {
    arrive = resolve;
  });
  const log = logOf([entry("a"), entry("b"), arrival], []);
  const loads = [list.loadOlder(log, 2), list.loadOlder(log, 2)];
  await list.follow(logOf([{ type: "erased", id: "b", position: "" }, current]), 2, signal);
  arrive();
  await Promise.all(loads);
  assert.deepEqual([idsOf(list), list.state.hasOlder, log.reads.length], ["acd", true, 1]);
  await list.loadOlder(log, 2);
  assert.deepEqual([log.reads[1]!.before, list.state.hasOlder], [entry("a"), false]);
});

const at = (index: number): RoomLogItem => ({ ...entry(String(index)), position: `7.${index}` });

test("entries that arrive together are one change", async () => {
  const list = new EntryList();
  const sizes: number[] = [];
  list.subscribe(() => sizes.push(list.state.entries.length));
  await list.follow(logOf([current, ...Array.from({ length: 1000 }, (_, i) => at(i + 1))]), 2, signal);
  assert.deepEqual(sizes, [0, 0, 1000]);
});

test("a list that is far behind starts again from the last entries", async () => {
  const list = new EntryList();
  const log = Object.assign(logOf([at(1), current, at(2)], [at(4999), at(5000), current]), { end: 5000 });
  await list.follow(log, 2, signal);
  assert.deepEqual([idsOf(list), list.state.hasOlder, log.reads[1]!.last], ["49995000", true, 2]);
});

test("trimmed entries leave the list, without a further item", async () => {
  const list = new EntryList();
  const trim = new Promise(setImmediate).then(() => log.reads[0]!.trimmed!(({ id }) => id === "a"));
  const log: ReturnType<typeof logOf> = logOf([entry("a"), entry("b"), current, trim]);
  await list.follow(log, 2, signal);
  assert.deepEqual([idsOf(list), list.state.hasOlder], ["b", false]);
});
