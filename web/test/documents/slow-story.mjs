// One seed of the model of slow links. Its members take each step twice, at the same moment: behind drawn links, and in
// a twin with fast ones, which shows what the story costs.
import { setTimeout as sleep } from "node:timers/promises";
import { Breach, Dice } from "./seeded.mjs";
import { Team } from "./team.mjs";
import { current } from "./versions.mjs";

// In bytes a second, from 64 kbit/s; in milliseconds; and in bytes.
const rates = [8000, 8000, 16_000, 50_000, 100_000];
const roundTrips = [0, 100, 600, 1500];
const buffers = [16 << 10, 64 << 10, 1 << 20];
const maxOverhead = 1.2;
// Of an edit, with the acknowledgements and the chat meanwhile.
const maxCopies = 1.3;
const chatInterval = 2500;
const hangTime = 240_000;
// As in the Go model of slow links, a few small messages may be late while senders adapt, and none by more than this.
const maxLateness = 4;

/** Counts the small messages of all stories. */
export const chats = { all: 0, late: 0 };

/** @typedef {{ rate: number, delay: number, buffer: number }} Shape */
/** @typedef {{ uplink?: Shape, downlink?: Shape, version: import("./versions.mjs").Version }} Client */

export class SlowStory {
  /** The steps so far. @type {string[]} */
  trace = [];
  /** The slow team, and its twin. @type {Team[]} */
  #teams = [];
  /** @type {Client[]} */
  #clients;
  #size;
  #dice;

  /** @param {number} seed @param {import("./site.mjs").Site} site @param {import("./versions.mjs").Version[]} releases */
  constructor(seed, site, releases) {
    const dice = new Dice(`links ${seed}`);
    this.#dice = dice;
    this.seed = seed;
    const options = { store: dice.chance(50) };
    const count = dice.pick([2, 3, 3]);
    const surelySlow = dice.below(count);
    this.#clients = Array.from({ length: count }, (_, i) => this.#drawClient(i === surelySlow || dice.chance(30)));
    // A released provider shares a document only through a stored log. As the founder, it begins that.
    if (dice.chance(50) && options.store && releases.length > 0) this.#clients[0].version = dice.pick(releases);
    // The slowest link needs longer for the document than any timer lasts.
    const slowest = Math.min(...this.#clients.flatMap(({ uplink, downlink }) => [uplink, downlink].map(rateOf)));
    this.#size = slowest * (7 + dice.below(4));
    const encrypted = dice.chance(25);
    const fast = this.#clients.map(({ version }) => ({ version }));
    this.#teams = [this.#clients, fast].map(
      (clients, i) => new Team(site, `links.${seed}.${i}`, clients, options, encrypted),
    );
    this.trace.push(
      `${this.#size} bytes, ${JSON.stringify({ ...options, encrypted })}`,
      ...this.#clients.map(describe),
    );
  }

  async run() {
    const [founder, ...others] = this.#clients.keys();
    await this.#step("connect", (team) => team.connect());
    await this.#step(`open ${founder}`, (team) => team.open([founder]));
    await this.#paste(founder);

    const groups = this.#dice.chance(40) ? [others] : others.map((one) => [one]);
    for (const group of groups) await this.#transfer(`open ${group}`, (team) => team.open(group));
    await this.#paste(this.#dice.below(this.#clients.length));
    // A copy that was sent in vain would come before these.
    await this.#transfer("all type", (team) => team.typeEverywhere());
    this.#checkBytes();
    this.#checkWaits();
  }

  close() {
    return Promise.all(this.#teams.map((team) => team.close()));
  }

  /** @param {boolean} slow @returns {Client} */
  #drawClient(slow) {
    if (!slow) return { version: current };
    const dice = this.#dice;
    const [delay, buffer] = [dice.pick(roundTrips) / 2, dice.pick(buffers)];
    const [up, down] = [dice.pick(rates), dice.pick(rates)];
    const [uplink, downlink] = dice.pick([
      [up, Infinity],
      [Infinity, down],
      [up, down],
    ]);
    return { version: current, uplink: { rate: uplink, delay, buffer }, downlink: { rate: downlink, delay, buffer } };
  }

  /** A member uploads its edit once, however many others there are. @param {number} author */
  async #paste(author) {
    const { uplink } = this.#teams[0].members[author].router;
    const before = uplink.bytes;
    await this.#transfer(`${author} pastes`, (team) => team.paste(author, this.#size));
    const copies = (uplink.bytes - before) / this.#size;
    if (copies > maxCopies && this.#clients[author].version === current)
      throw new Breach("twice", `${author} has uploaded ${copies.toFixed(1)} times its edit`);
  }

  /**
   * A step during which the members chat in another room.
   * @type {(name: string, action: (team: Team) => Promise<void>) => Promise<void>}
   */
  async #transfer(name, action) {
    const chat = setInterval(() => {
      for (const team of this.#teams) team.chat();
    }, chatInterval);
    await this.#step(name, action).finally(() => clearInterval(chat));
  }

  /** @param {string} name @param {(team: Team) => Promise<void>} action */
  async #step(name, action) {
    const began = performance.now();
    this.#teams[0].step = name;
    const ended = new AbortController();
    const hang = sleep(hangTime, undefined, { signal: ended.signal }).then(() => {
      throw new Breach("other", "the step does not end");
    });
    const done = Promise.all(this.#teams.map(action));
    await Promise.race([done, hang, ...this.#teams.map(({ breach }) => breach)]).finally(() => {
      ended.abort();
      this.trace.push(`${name} (${((performance.now() - began) / 1000).toFixed(1)} s)`);
    });
  }

  // What the same message has waited in the twin is the fault of a busy computer.
  #checkWaits() {
    const [slow, fast] = this.#teams;
    for (const [key, { wait, limit, text }] of slow.waits) {
      const busy = Math.max(0, fast.waits.get(key)?.wait ?? 0);
      chats.all++;
      if (wait - busy > limit) chats.late++;
      if (wait - busy > maxLateness * limit) throw new Breach("wait", `${text}; on fast links, ${busy} ms`);
    }
  }

  #checkBytes() {
    const [slow, fast] = this.#teams.map(({ members }) => members.map(({ router }) => router));
    const counts = (routers) => routers.map(({ uplink, downlink }) => `${uplink.bytes}/${downlink.bytes}`).join(" ");
    const text = `bytes up/down: ${counts(slow)}; on fast links: ${counts(fast)}`;
    if (slow.some(({ downlink }, i) => downlink.bytes > fast[i].downlink.bytes * maxOverhead + this.#size / 2))
      throw new Breach("twice", `a member has downloaded an edit once more; ${text}`);
    const total = (routers) => routers.reduce((sum, { uplink, downlink }) => sum + uplink.bytes + downlink.bytes, 0);
    const overhead = total(slow) / total(fast);
    if (overhead > maxOverhead)
      throw new Breach("bytes", `the story costs ${overhead.toFixed(2)} times as much; ${text}`);
    this.overhead = overhead;
  }
}

/** @param {Shape | undefined} shape */
function rateOf(shape) {
  return shape?.rate ?? Infinity;
}

/** @param {Client} client @param {number} index */
function describe({ uplink, downlink, version }, index) {
  if (!uplink) return `${index} is fast (${version.name})`;
  return `${index} has ${uplink.rate}/${downlink.rate} B/s up/down, ${2 * uplink.delay} ms, buffer ${uplink.buffer}`;
}
