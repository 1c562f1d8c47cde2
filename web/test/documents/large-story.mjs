// One seed of the model of large documents. A member's link carries the document at most once, and after that only what
// has changed, and snapshots at a bounded rate. Edits are saved within seconds, also during a compaction.
import { randomBytes } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import * as Y from "yjs";
import { until } from "../../../internal/testbed/until.mjs";
import { Breach, Dice } from "./seeded.mjs";
import { loadStored } from "./stored.mjs";
import { current } from "./versions.mjs";
import { mobile, Visitor } from "./visitor.mjs";

const hangTime = 180_000;
const keyInterval = 200;
// In milliseconds. The snapshot of most documents here takes longer on a mobile link.
const maxSaveTime = 6000;
// In bytes: a login and a join; a step's heartbeats and claims of turns; one key in its entry, with its receipt;
// the header of a small entry.
const cost = { visit: 8000, step: 4000, key: 150, entry: 80 };
// What snapshots after deletions may cost, in bytes per millisecond. A newcomer takes the last one to be 8 s old.
const cleaningRate = 2;
const assumedAge = 8000;
// In bytes. A member that leaves after its own deletion cleans such a document at once.
const maxCleanedOnLeaving = 256 << 10;
// What framing adds to a large transfer.
const overhead = 1.1;

/** What a step may cost a member's link. @typedef {{ up: number, down: number }} Budget */

export class LargeStory {
  /** The steps so far. @type {string[]} */
  trace = [];
  /** @type {Visitor[]} */
  #visitors;
  /** Gets each edit at once from where it was made. */
  #truth = new Y.Doc();
  /** @type {Map<Visitor, Budget>} */
  #budgets = new Map();
  /**
   * The snapshots of all members. `replaces` names the log and its previous snapshot.
   * @type {{ visitor: Visitor, replaces: string, done: Promise<unknown> }[]}
   */
  #snapshots = [];
  /** When the log began, or its last snapshot did. */
  #compactedAt = 0;
  /** Those that have deleted something during their visit, and have not used that to clean. @type {Set<Visitor>} */
  #deleters = new Set();
  /** @type {Breach | undefined} */
  #breach;
  #dice;

  /**
   * @param {number} seed @param {import("./site.mjs").Site} site @param {import("./versions.mjs").Version[]} releases
   * @param {{ steps?: number, sizes?: number[] }} scale
   */
  constructor(seed, site, releases, { steps = 5, sizes = [150_000, 300_000, 600_000, 900_000] } = {}) {
    const dice = new Dice(`large ${seed}`);
    Object.assign(this, { seed, site, steps, name: `large-story.${seed}`, size: dice.pick(sizes) });
    this.#dice = dice;
    this.secret = dice.chance(20) ? `the secret of seed ${seed}` : undefined;
    const options = Array.from({ length: dice.pick([1, 2, 3]) }, (_, i) => {
      return i === 0 || dice.chance(60) ? { link: mobile } : {};
    });
    if (dice.chance(40) && releases.length > 0) options.push({ version: dice.pick(releases) });
    this.#visitors = options.map((one) => new Visitor(site, this.name, { ...one, secret: this.secret }));
    for (const visitor of this.#visitors) visitor.compacts = (size, done) => this.#noteSnapshot(visitor, size, done);
    const members = this.#visitors.map(({ link, version }) => `${link.uplink ? "mobile" : "fast"} ${version.name}`);
    this.trace.push(`${this.size} bytes${this.secret ? " with a secret" : ""}`, members.join(", "));
  }

  async run() {
    this.backend = await this.site.connect("owner");
    await this.#import();
    for (const visitor of this.#visitors) await this.#step("first visit", () => this.#visit(visitor, true));
    for (let i = 0; i < this.steps; i++) await this.#step(...this.#choose());
    for (const visitor of this.#visitors) await this.#step("leave", () => visitor.close());
    const stored = await loadStored(this.backend, this.name, this.secret);
    if (contentOf(stored) !== contentOf(this.#truth)) throw new Breach("saved", "a newcomer gets another document");
  }

  async close() {
    await Promise.all(this.#visitors.map((visitor) => visitor.close()));
    await this.backend?.close();
  }

  get #present() {
    return this.#visitors.filter(({ provider }) => provider);
  }

  /** @returns {[string, () => Promise<void>]} */
  #choose() {
    const dice = this.#dice;
    const visitor = dice.pick(this.#visitors.filter(({ version }) => version === current));
    const who = this.#visitors.indexOf(visitor);
    const cache = dice.pick(["whole", "whole", "edited", "older", "late"]);
    const work = dice.pick(["keys", "drags"]);
    return dice.pick([
      ["all type", () => this.#type(10)],
      ["all type past a compaction", () => this.#typeThroughCompaction()],
      ["the log is lost", () => this.#loseLog()],
      [`${who} returns, cache: ${cache}`, () => this.#revisit(visitor, cache)],
      [`${who} is offline: ${work}`, () => this.#goOffline(visitor, work)],
    ]);
  }

  /** @param {string} name @param {() => Promise<void>} action */
  async #step(name, action) {
    this.trace.push(name);
    for (const visitor of this.#visitors) this.#budgets.set(visitor, { up: cost.step, down: cost.step });
    for (const visitor of this.#present) visitor.reset();
    const ended = new AbortController();
    const hang = sleep(hangTime, undefined, { signal: ended.signal }).then(() => {
      throw new Breach("other", "the step does not end");
    });
    await Promise.race([action().then(() => this.#settle()), hang]).finally(() => ended.abort());
    if (this.#breach) throw this.#breach;
    for (const visitor of this.#visitors) if (visitor.router) this.#check(visitor);
    for (const visitor of this.#visitors) if (visitor.router) visitor.reset();
  }

  /** @param {Visitor} visitor */
  #check(visitor) {
    const { version, errors, up, down, longestSave } = visitor;
    const [who, budget] = [this.#visitors.indexOf(visitor), this.#budgets.get(visitor)];
    if (errors.length > 0) throw new Breach("other", `${who} got ${errors}`);
    if (version !== current) return;
    if (up > budget.up || down > budget.down)
      throw new Breach("bytes", `${who} has moved ${up}/${down} bytes up/down, not ${budget.up}/${budget.down}`);
    if (longestSave > maxSaveTime) throw new Breach("wait", `an edit of ${who} was unsaved for ${longestSave} ms`);
  }

  /** @param {Visitor[]} visitors @param {Partial<Budget>} bytes */
  #allow(visitors, { up = 0, down = 0 }) {
    for (const visitor of visitors) {
      this.#budgets.get(visitor).up += Math.round(overhead * up);
      this.#budgets.get(visitor).down += Math.round(overhead * down);
    }
  }

  /**
   * One member compacts: when the entries have cost about as much, or for deleted content at the bounded rate.
   * @param {Visitor} visitor @param {number} size @param {Promise<unknown>} done
   */
  #noteSnapshot(visitor, size, done) {
    const { id, entries, entryBytes, snapshotBytes } = visitor.log.info;
    const replaces = `${id} ${visitor.log.start}`;
    const hasRival = this.#snapshots.some((other) => other.replaces === replaces && other.visitor.version === current);
    const age = Math.round(performance.now() - this.#compactedAt);
    this.#snapshots.push({ visitor, replaces, done });
    if (visitor.version !== current) return;
    this.#compactedAt = performance.now();
    this.#allow([visitor], { up: size, down: size / 50 });
    if (!visitor.provider && size <= maxCleanedOnLeaving && this.#deleters.delete(visitor)) return;
    const isOutgrown = entries * cost.entry >= size || overhead * (snapshotBytes + entryBytes) >= 2 * size;
    if (!isOutgrown && size > overhead * cleaningRate * (age + assumedAge))
      this.#breach ??= new Breach("bytes", `a snapshot of ${size} bytes follows ${entries} entries in ${age} ms`);
    if (hasRival) this.#breach ??= new Breach("twice", "two members have compacted");
  }

  /** Every member could store the document again. One does, and all read that. */
  async #loseLog() {
    const members = this.#present.filter(({ version }) => version === current);
    const { length } = Y.encodeStateAsUpdate(this.#truth);
    const restorers = new Set();
    for (const member of members) member.appends = (size) => size > length / 10 && restorers.add(member);
    const lost = members.map(({ provider }) => until(provider, "saved", () => !provider.saved));
    this.#compactedAt = performance.now();
    const room = await this.backend.join(`${this.name}.yjs`, { secret: this.secret, persist: true });
    const log = await room.openLog({ live: false, deadline: Infinity });
    await log.delete();
    await Promise.all(lost);
    await this.#settle();
    await this.#readToEnd(log);
    await room.leave();
    if (restorers.size > 1) throw new Breach("twice", `${restorers.size} members have restored the log`);
    this.#allow([...restorers], { up: length });
    // A released member does not take turns with the others.
    const copies = restorers.size + this.#present.length - members.length;
    this.#allow(members, { up: (copies * length) / 50, down: copies * length });
  }

  /** Stores a text with a history, and then a drawn number of saves. */
  async #import() {
    const doc = new Y.Doc();
    const text = doc.getText();
    text.insert(0, randomBytes(this.size / 2).toString("hex"));
    for (let i = 0; i < 1500; i++) text.delete(this.#dice.below(text.length - 3), 3);
    this.#compactedAt = performance.now();
    await this.#append([Y.encodeStateAsUpdate(doc)]);
    await this.#save(this.#dice.pick([0, 900, this.size / 100]));
  }

  /** Has a backend add small entries, as earlier typing does. @param {number} count */
  async #save(count) {
    const doc = new Y.Doc();
    const updates = [];
    doc.on("update", (update) => updates.push(update));
    for (let i = 0; i < count; i++) doc.getText("notes").insert(i, "x");
    await this.#append(updates);
  }

  /** @param {Uint8Array[]} updates */
  async #append(updates) {
    const room = await this.backend.join(`${this.name}.yjs`, { secret: this.secret, persist: true });
    const log = await room.openLog({ live: false, trim: false, deadline: Infinity });
    this.#truth.transact(() => {
      for (const update of updates) Y.applyUpdate(this.#truth, update);
    });
    await Promise.all(updates.map((update) => log.append(update)));
    // These entries stand for earlier typing, so no edit is timed behind them.
    await this.#readToEnd(log);
    await this.#settle();
    await room.leave();
  }

  /** Waits until the current members have read all of the log. @param {import("hyroute").RoomLog} log */
  async #readToEnd(log) {
    const readers = this.#present.filter(({ version }) => version === current);
    let end;
    for await (const { position } of log.read({ last: 1, follow: false })) end = position;
    if (end) await Promise.all(readers.map((reader) => reader.readThrough(end)));
  }

  /** @param {Visitor} visitor @param {boolean} loads Whether it needs the whole document. */
  async #visit(visitor, loads, page = {}) {
    const provider = await visitor.open(page);
    this.#allow([visitor], { up: cost.visit, down: cost.visit });
    provider.doc.on("update", (update, origin) => origin === null && Y.applyUpdate(this.#truth, update));
    const before = this.#logSize();
    await provider.whenSynced;
    const size = Math.max(before, sizeOf(visitor.log));
    if (loads) this.#allow([visitor], { up: size / 50, down: size });
  }

  #logSize() {
    return Math.max(0, ...this.#visitors.flatMap(({ log }) => (log ? sizeOf(log) : [])));
  }

  /** @param {number} keys @param {Visitor[]} typists */
  async #type(keys, typists = this.#present) {
    const count = keys * typists.length;
    this.#allow(this.#visitors, { up: count * cost.key, down: count * cost.key });
    for (let key = 0; key < keys; key++) {
      for (const typist of typists) typist.edit((doc) => this.#press(typist, doc.getText()));
      await sleep(keyInterval);
    }
  }

  /** @param {Visitor} typist @param {Y.Text} text */
  #press(typist, text) {
    const at = this.#dice.below(text.length);
    if (!this.#dice.chance(15)) return text.insert(at, "k");
    text.delete(at, 1);
    this.#deleters.add(typist);
  }

  async #typeThroughCompaction() {
    const { entries } = this.#present[0].log.info;
    const count = Math.max(0, Math.ceil(Y.encodeStateAsUpdate(this.#truth).length / 60) - entries);
    this.#allow(this.#visitors, { up: count, down: count * (cost.entry + 20) });
    const earlier = this.#snapshots.length;
    await this.#save(count);
    while (this.#snapshots.length === earlier) await this.#type(5);
    await this.#type(10);
  }

  /** @param {Visitor} visitor @param {"whole" | "edited" | "older" | "late"} kind */
  async #revisit(visitor, kind) {
    const older = visitor.cache.copy;
    await visitor.close();
    const snapshots = this.#snapshots.length;
    this.#deleters.delete(visitor);
    this.#check(visitor);
    await this.#type(5);
    await this.#settle();
    if (kind === "older") visitor.cache.copy = older;
    if (kind === "edited") visitor.cache.copy = this.#editCopy(visitor);
    if (kind === "late") visitor.cache.values.clear();
    const loads = kind === "older" || visitor.cache.values.size === 0 || this.#snapshots.length > snapshots;
    const visited = this.#visit(visitor, loads, { cached: kind !== "late" });
    if (kind === "late") await this.#loadCacheAfterJoin(visitor);
    await visited;
  }

  /** The page was used without a network. @param {Visitor} visitor */
  #editCopy(visitor) {
    const doc = new Y.Doc();
    Y.applyUpdate(doc, visitor.cache.copy);
    this.#workOffline(visitor, doc, "keys");
    Y.applyUpdate(this.#truth, Y.encodeStateAsUpdate(doc));
    return Y.encodeStateAsUpdate(doc);
  }

  /** @param {Visitor} visitor */
  async #loadCacheAfterJoin(visitor) {
    while (!visitor.provider) await new Promise(setImmediate);
    const { provider, cache } = visitor;
    await until(provider, "status", () => provider.status === "connected");
    Y.applyUpdate(provider.doc, cache.copy, cache);
  }

  /** @param {Visitor} visitor @param {"keys" | "drags"} work */
  async #goOffline(visitor, work) {
    // A cut right after a download would lose its last acknowledgements, and so repeat its end.
    await this.#type(5);
    await this.#settle();
    const { router, provider } = visitor;
    const others = this.#present.filter((other) => other !== visitor);
    const snapshots = this.#snapshots.length;
    const size = this.#logSize();
    const { id } = provider.room.self;
    router.up = false;
    router.cut();
    await until(provider, "status", () => provider.status === "connecting");
    this.#workOffline(visitor, provider.doc, work);
    await this.#type(5, others);
    // Otherwise it may return within the room's grace period.
    if (this.#dice.chance(70)) {
      const isGone = ({ room }) => until(room, "change", () => !room.others.some((member) => member.id === id));
      await Promise.all(others.map((other) => isGone(other.provider)));
    }
    router.up = true;
    this.#allow([visitor], { up: cost.visit, down: cost.visit });
    await until(provider, "saved", () => provider.saved);
    if (this.#snapshots.length > snapshots) this.#allow([visitor], { down: size });
  }

  /** What the edits leave crosses each link once, and comes back to its author. @param {Y.Doc} doc */
  #workOffline(visitor, doc, work) {
    const before = Y.encodeStateAsUpdate(doc).length;
    const [text, shapes] = [doc.getText(), doc.getMap("shapes")];
    const start = this.#dice.below(text.length);
    for (let i = 0, at = start; i < 10_000; i++) {
      if (work === "drags") shapes.set(`shape ${i >> 9}`, { x: i, y: -i });
      else if (i % 8 === 7) text.delete(--at, 1);
      else text.insert(at++, "etaoin shrdlu"[i % 13]);
    }
    const size = Math.max(0, Y.encodeStateAsUpdate(doc).length - before);
    this.#deleters.add(visitor);
    this.#allow([visitor], { up: size });
    this.#allow(this.#visitors, { down: size });
  }

  /** Waits until all have and have saved all edits, and no snapshot is on its way. */
  async #settle() {
    const truth = this.#truth;
    const clients = [...truth.store.clients.keys()];
    const hasAll = (doc) =>
      doc.getText().length === truth.getText().length &&
      clients.every((client) => Y.getState(doc.store, client) === Y.getState(truth.store, client));
    for (const { provider, doc } of this.#present) {
      await until(doc, "update", () => hasAll(doc));
      await until(provider, "saved", () => provider.saved);
      if (contentOf(doc) !== contentOf(truth)) throw new Breach("equal", "a member has another document");
    }
    await Promise.allSettled(this.#snapshots.map(({ done }) => done));
  }
}

/** @param {import("hyroute").RoomLog} log */
function sizeOf({ info }) {
  return info.snapshotBytes + info.entryBytes + info.entries * cost.entry;
}

/** @param {Y.Doc} doc */
function contentOf(doc) {
  const shapes = Object.entries(doc.getMap("shapes").toJSON()).sort(([a], [b]) => a.localeCompare(b));
  return doc.getText().toString() + doc.getText("notes").toString() + JSON.stringify(shapes);
}
