// Whatever a node does with the genuine feed events and log items of a room with a secret, the application gets nothing
// twice, nothing out of one sender's order, and no hole without a gap. From an honest node it gets all, and no gap.
import assert from "node:assert/strict";
import { test } from "node:test";
import { exceptions, Thrower } from "../../../internal/testbed/thrower.mjs";
import { seeds } from "../../../internal/testbed/tier.mjs";
import type { HyrouteError } from "../../src/base/errors.ts";
import type { RoomLog, RoomLogItem } from "../../src/layers/rooms/stored/types.ts";
import type { Room } from "../../src/layers/rooms/types.ts";
import { encodeEntry, FaultyNode, type FeedItem, type Page, Random } from "../layers/faulty-node.ts";

const steps = 60;

/** What one sender has sent, numbered from 1, and how far the receiver is. */
class Sequence {
  /** For each value, whether the receiver must get it or a gap. */
  readonly owed = [false];
  last = 0;
  gap = false;

  add(owed: boolean): number {
    return this.owed.push(owed) - 1;
  }

  receive(value: number): void {
    assert.ok(value > this.last, `got ${value} after ${this.last}`);
    assert.ok(
      this.gap || !this.owed.slice(this.last + 1, value).includes(true),
      `no gap between ${this.last} and ${value}`,
    );
    [this.last, this.gap] = [value, false];
  }

  assertComplete(): void {
    assert.ok(!this.owed.slice(this.last + 1).includes(true), `nothing came after ${this.last}`);
  }
}

function eachSeed(name: string, run: (random: Random, honest: boolean) => Promise<void>): void {
  test(name, async () => {
    for (const seed of seeds(60))
      await run(new Random(seed), seed % 4 === 0).catch((cause) => {
        throw new Error(`seed ${seed}: ${cause.message}`, { cause });
      });
  });
}

/** Passes most values on, and drops, delays, repeats or relabels the others. */
function disturb<T>(random: Random, values: T[], earlier: readonly T[], relabel: (value: T) => T[]): T[] {
  const out: T[] = [];
  for (const value of values) {
    const fault = random.below(14);
    if (fault === 0) out.unshift(value);
    else if (fault === 1) out.push(value, random.pick(earlier));
    else if (fault === 2) out.push(random.pick(earlier));
    else if (fault === 3) out.push(...relabel(value));
    else if (fault > 5) out.push(value);
  }
  return out;
}

function feedFaults(random: Random, earlier: FeedItem[], own: number): (items: FeedItem[]) => FeedItem[] {
  // Lists a member anew, with all its batches.
  const replay = (listing: FeedItem): FeedItem[] => {
    const number = random.pick([listing.number, listing.number + 1, 1]);
    const leave = { type: "leave", number: listing.number, reason: random.pick(["left", "lost"]) };
    const batches = earlier
      .filter(({ sender }) => sender === listing.number)
      .map((item) => ({ ...item, sender: number }));
    const again = [{ ...listing, number, guest: random.below(2) === 0 }, ...batches, { ...leave, number }];
    return [leave, ...again, ...again, listing];
  };
  const relabel = (item: FeedItem): FeedItem[] => {
    const listing = random.pick(earlier.filter(({ type }) => type === "member"));
    const fault = random.below(6);
    if (fault === 0) return [{ type: "welcome", number: random.pick([own, own, own + 15, 1]) }, item];
    if (fault === 1) return [{ ...item, sender: listing.number, number: listing.number }];
    if (fault > 2 || !item.batch) return [item, ...replay(listing)];
    return [{ ...item, batch: { ...item.batch, [random.pick(["seq", "view", "to"])]: random.pick([0, own, 999]) } }];
  };
  return (items) => {
    earlier.push(...items);
    return disturb(random, items, earlier, relabel);
  };
}

eachSeed("messages and states", async (random, honest) => {
  const node = new FaultyNode();
  const senders = [await node.join(), await node.join()];
  const sequences = new Map<string, Sequence>();
  const sequenceOf = (id: string): Sequence => sequences.get(id) ?? sequences.set(id, new Sequence()).get(id)!;
  for (let i = random.below(4); i > 0; i--) await senders[0]!.broadcast(sequenceOf(senders[0]!.self.id).add(false));
  const receiver = await node.join({ timeout: random.pick([undefined, 60_000]) });
  const { id } = receiver.self;
  const { listing } = node.members.get(id)!;
  const listings = senders.map(({ self }) => node.members.get(self.id)!.listing);
  node.early.set(id, feedFaults(random, [...listings], listing.number));
  if (!honest) node.faults.set(id, feedFaults(random, listings, listing.number));

  // A handler that throws must not disturb the room, or the other handlers.
  const thrower = new Thrower(random.below(1000), random.pick([0, 30]));
  for (const room of [receiver, ...senders]) thrower.watchRoom(room);
  const checks: (() => void)[] = [];
  const states = new Map<string, number>();
  receiver.on("message", ({ member, value, latest }) => {
    checks.push(() => sequenceOf(latest === "unordered" ? `${member.id} unordered` : member.id).receive(value));
  });
  receiver.on("gap", ({ member }) => {
    checks.push(() => {
      assert.ok(!honest, "a gap");
      for (const sequence of member ? [sequenceOf(member.id)] : sequences.values()) sequence.gap = true;
    });
  });
  for (const name of ["join", "state"] as const)
    receiver.on(name, (member) => {
      const [id, state] = [member.id, Number(member.state)];
      checks.push(() => {
        assert.ok(state >= (states.get(id) ?? 0) + Number(name === "state"), `the state ${state} again`);
        states.set(id, state);
      });
    });

  const act = async (sender: Room, step: number): Promise<void> => {
    const sequence = sequenceOf(sender.self.id);
    const listed = sender.others.some((member) => member.id === id);
    const other = sender.others.find((member) => member.id !== id);
    const { queue } = node.members.get(sender.self.id)!;
    const action = random.below(26);
    const unordered = sequenceOf(`${sender.self.id} unordered`);
    if (action >= 20) await sender.broadcast(unordered.add(false), { latest: "unordered", unordered: true });
    else if (action < 7) await sender.broadcast(sequence.add(listed));
    else if (action < 11 && listed) await sender.send(id, sequence.add(true));
    else if (action === 11 && other) await sender.send(other, -1);
    else if (action === 12) await sender.broadcast(sequence.add(false), { latest: "key" });
    else if (action === 13 && listed) await sender.send(id, sequence.add(false), { latest: "key" });
    else if (action === 14) await sender.setState(step);
    else if (action === 15) senders.push(await node.join());
    else if (action === 16 && senders.length > 2) await senders.splice(senders.indexOf(sender), 1)[0]!.leave();
    else if (action === 17 && !honest) queue.push({ type: "leave", number: listing.number, reason: "lost" });
    else if (!honest) queue.push({ ...listing, number: random.pick([listing.number, listing.number, 1]) });
  };
  for (let step = 1; step <= steps; step++) {
    await act(random.pick(senders), step);
    if (random.below(3) === 0 || step === steps) await node.settle();
    for (const check of checks.splice(0)) check();
  }
  if (honest) for (const sequence of sequences.values()) sequence.assertComplete();
  assert.equal(exceptions.logged, exceptions.thrown);
});

function pageFaults(random: Random, { log }: FaultyNode): (page: Page) => Page {
  const { entries, snapshots } = log.seen;
  return (page) => {
    const fault = random.below(16);
    if (fault === 0) return { ...page, snapshot: random.pick(snapshots) };
    if (fault === 1) return { ...page, index: page.index + 1, entries: page.entries.slice(1) };
    return {
      index: page.index,
      snapshot: fault === 2 ? undefined : page.snapshot,
      marks: page.marks.map(([writer, last]) => [writer, Math.max(0, last + 1 - random.below(3))]),
      entries: disturb(random, page.entries, entries, (entry) => [{ ...random.pick(entries), entry: entry.entry }]),
    };
  };
}

/** Follows a log, and checks each item. An entry is a writer's index and a number, a snapshot the last of each. */
class Follower {
  #log: RoomLog;
  readonly #sequences: Sequence[];
  readonly #honest: boolean;
  #stored = [0, 0, 0];
  #snapshots = new Set<number>();
  #position: string | undefined;
  #reading = new AbortController();
  #failure: unknown;

  constructor(log: RoomLog, sequences: Sequence[], honest: boolean) {
    [this.#log, this.#sequences, this.#honest] = [log, sequences, honest];
  }

  /** Starts a new reader, at the position of the last item or at the start. */
  restart(resume: boolean): void {
    this.#reading.abort();
    this.#reading = new AbortController();
    if (!resume) {
      [this.#position, this.#stored, this.#snapshots] = [undefined, [0, 0, 0], new Set()];
      for (const sequence of this.#sequences) [sequence.last, sequence.gap] = [0, false];
    }
    this.#follow(this.#reading.signal).catch((error) => {
      this.#failure ??= error;
    });
  }

  /** Resumes in another membership's log. `open` gets the position to read from. */
  async move(open: (after: string | undefined) => Promise<RoomLog>): Promise<void> {
    this.#reading.abort();
    this.#log = await open(this.#position);
    this.restart(true);
  }

  check(): void {
    if (this.#failure) throw this.#failure;
  }

  async #follow(signal: AbortSignal): Promise<void> {
    for await (const item of this.#log.read({ after: this.#position, signal })) {
      this.#position = item.position;
      this.#take(item);
    }
  }

  #take(item: RoomLogItem): void {
    if (item.type === "gap") {
      assert.ok(!this.#honest, "a gap");
      for (const sequence of this.#sequences) sequence.gap = true;
    } else if (item.type === "entry") {
      const [writer, value] = item.value;
      this.#sequences[writer]!.receive(value);
      if (item.stored) this.#stored[writer] = value;
    } else if (item.type === "snapshot") {
      const { id, lasts } = item.value;
      assert.ok(!this.#snapshots.has(id), "a snapshot came twice");
      this.#snapshots.add(id);
      for (const [writer, sequence] of this.#sequences.entries()) {
        assert.ok(lasts[writer] >= this.#stored[writer]!, "a snapshot lacks an entry that came before it");
        sequence.last = this.#stored[writer] = lasts[writer];
      }
    }
  }
}

async function writeSnapshot(log: RoomLog, id: number): Promise<void> {
  let lasts = [0, 0, 0];
  for await (const item of log.read({ follow: false })) {
    if (item.type === "snapshot") lasts = item.value.lasts;
    if (item.type === "entry") lasts[item.value[0]] = item.value[1];
    if (item.type === "current") await log.snapshot(item.position, { id, lasts });
  }
}

eachSeed("the log", async (random, honest) => {
  const node = new FaultyNode();
  const { log } = node;
  const rooms = [await node.join(), await node.join(), await node.join(), await node.join()];
  const [reader, ...writers] = await Promise.all(rooms.map((room) => room.openLog({ live: true })));
  const sequences = writers.map(() => new Sequence());
  const follower = new Follower(reader!, sequences, honest);
  const faults = honest ? (page: Page): Page => page : pageFaults(random, node);
  // For each entry of the log, what ends the claim to it.
  let release: (() => void)[] = [];
  log.holdsReads = true;
  follower.restart(false);

  const append = async (writer: number): Promise<void> => {
    const sequence = sequences[writer]!;
    const value = sequence.add(!log.full);
    const appended = writers[writer]!.append([writer, value]);
    if (log.full) return assert.rejects(appended, { reason: "log-full" });
    await appended;
    release.push(() => sequence.owed.fill(false, value, value + 1));
  };
  const cut = (length: number): void => {
    log.cut(length);
    for (const lose of release.slice(length)) lose();
    release = release.slice(0, length);
    follower.restart(false);
  };
  const answerReads = async (): Promise<void> => {
    for (const read of log.reads.splice(0)) read(faults);
    await node.settle();
    await node.port.advance(500);
    follower.check();
  };
  // The reader comes back on a new connection, and its first read follows the login.
  const reopen = async (after: string | undefined): Promise<RoomLog> => {
    await Promise.all([rooms[0]!.leave(), answerReads()]);
    const options = random.below(4) > 0 ? { provider: { after, temporary: false } } : {};
    if (random.below(3) === 0) {
      const failure = await node.joinBehindRefusal(options);
      assert.equal((failure as HyrouteError).code, "unauthorized");
      assert.equal(node.members.size, writers.length);
    }
    rooms[0] = await node.joinBehindLogin(options);
    const [opened] = await Promise.all([rooms[0].openLog({ live: !options.provider }), answerReads()]);
    return opened;
  };
  for (let step = 1; step <= steps; step++) {
    const action = random.below(42);
    log.full = action < 3;
    if (action < 20) await append(random.below(3));
    else if (action < 24) follower.restart(action > 20);
    else if (action === 24) cut(honest ? random.below(log.entries.length) : 0);
    else if (action < 27 && log.entries.length > 0) {
      log.holdsReads = false;
      await writeSnapshot(writers[0]!, step);
      log.holdsReads = true;
    } else if (action < 32 && log.entries.length > 0) {
      const early = honest ? log.entries.at(-1)! : random.pick(log.seen.entries);
      node.deliver(rooms[1]!.self.id, `${rooms[0]!.self.id}-log`, encodeEntry(early));
    } else if (action >= 40) await follower.move(reopen);
    else await answerReads();
    await node.settle();
  }
  for (let i = 0; i <= log.entries.length / 4 + 2; i++) await answerReads();
  if (honest) for (const sequence of sequences) sequence.assertComplete();
});
