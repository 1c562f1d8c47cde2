// One seed: members with and without `store` come, edit and go, often at the same moment. Their documents must become
// equal. A join costs the newcomer the log once, and the others only its cursor. A leave costs less.
import { setTimeout as sleep } from "node:timers/promises";
import { ignoreScripted, Thrower } from "../../../internal/testbed/thrower.mjs";
import { Member, original } from "./crowd-member.mjs";
import { Breach, Dice } from "./seeded.mjs";
import { contains } from "./stored.mjs";

const maxMembers = 8;
const hangTime = 90_000;
const pollTime = 40;
// In bytes that a provider is given: an awareness state, and an entry with one edit.
const cost = { cursor: 30, edit: 40 };

/** @typedef {{ version: import("./versions.mjs").Version, runtime: import("hyroute").Runtime, reads?: boolean }} Client */

export class Crowd {
  /** The steps so far. @type {string[]} */
  trace = [];
  /** @type {Member[]} */
  #members = [];
  /** The edits of members that have left with all of them delivered. @type {Uint8Array[]} */
  #delivered = [];
  /** Also of the members that are gone. @type {import("./tap.mjs").Tap[]} */
  #taps = [];
  /** Those that may open the document now. @type {Client[]} */
  #clients;
  /** The log was on the node's disk when the documents were last equal. */
  #wasStored = false;
  #dice;

  /** @param {number} seed @param {Client[]} clients */
  constructor(seed, clients) {
    const dice = new Dice(`crowd ${seed}`);
    this.#dice = dice;
    this.seed = seed;
    this.thrower = new Thrower(seed, seed % 2 === 0 ? 0 : 15);
    this.storeChance = dice.pick([0, 0, 50, 100, 100]);
    this.secret = dice.chance(15) ? `the secret of seed ${seed}` : undefined;
    this.#clients = clients.filter(({ version }) => version.name === "current");
    this.releases = dice.chance(70) ? clients.filter(({ version }) => version.name !== "current") : [];
  }

  /** The part without faults of the network. */
  async begin() {
    const founder = this.#open(this.#dice.pick(this.#clients.filter(({ reads }) => !reads)), { content: original });
    await this.#until("other", () => founder.provider.synced);
    for (let i = 0; i < 3; i++) this.#open();
    await this.#converge();
    for (let i = 0; i < 4; i++) {
      if (i === 2) await this.#measure();
      // A released provider shares a document only through a stored log.
      if (i === 2 && this.#isStored) this.#clients.push(...this.releases);
      await this.act(1);
      await this.#converge();
    }
  }

  /** Takes some bursts of steps. In each, one member that has the document stays. @param {number} bursts */
  async act(bursts) {
    for (let i = 0; i < bursts; i++) {
      const anchor = this.#dice.pick(this.#members.filter((one) => one.hasOriginal && !one.reads));
      const steps = [];
      for (let left = 2 + this.#dice.below(5); left > 0; left--) {
        const step = this.#step(anchor);
        step.catch(() => undefined); // it is awaited below
        steps.push(step);
        await sleep(this.#dice.pick([0, 0, 10, 50]));
      }
      await Promise.all(steps);
      this.trace.push("|");
    }
  }

  /** A temporary log may have ended with the last edits of a member that has left. */
  async finish() {
    if (!this.#wasStored) this.#delivered = [];
    await this.#converge();
  }

  abandon() {
    for (const { doc } of this.#members) doc.destroy();
  }

  /** Whether all members read a log that is on the node's disk. */
  get #isStored() {
    return this.#members.every(({ tap }) => tap.log.info.id !== 0 && !tap.log.temporary);
  }

  /** @param {Member} anchor */
  async #step(anchor) {
    const [kind, member] = [this.#dice.below(100), this.#dice.pick(this.#members)];
    if (kind < 25 && this.#members.length < maxMembers) this.#edit(this.#open(), this.#dice.below(2));
    else if (kind < 60 || member === anchor) this.#edit(member, 2);
    else if (kind < 72) await this.#reconnect(member);
    else if (kind < 88 || !member.provider.synced) await this.#close(member);
    else await this.#kill(member);
  }

  /** @param {Client} client @param {{ content?: Uint8Array, store?: boolean }} page */
  #open(client = this.#dice.pick(this.#clients), { content, store = this.#dice.chance(this.storeChance) } = {}) {
    store ||= client.version.name !== "current";
    const options = { store, secret: this.secret };
    const thrower = client.version.name === "current" ? this.thrower : undefined;
    const member = new Member(this.#taps.length, client, `crowd.${this.seed}`, options, { content, thrower });
    this.#members.push(member);
    this.#taps.push(member.tap);
    this.trace.push(`open ${member.number} (${client.version.name}${client.reads ? ", reads" : ""}, store ${store})`);
    return member;
  }

  /** A deletion alone does not show in a state vector. @param {Member} member @param {number} count */
  #edit(member, count) {
    for (let i = 0; i < count && !member.reads; i++) {
      const text = member.doc.getText();
      const [place, erases] = [this.#dice.below(text.length), this.#dice.chance(50) && text.length > 0];
      ignoreScripted(() => (erases ? text.delete(place, 1) : text.insert(place, "word")));
      this.trace.push(`${member.number} ${erases ? "erases" : "types"}`);
    }
  }

  /** @param {Member} member */
  async #reconnect(member) {
    this.trace.push(`${member.number} disconnects`);
    await member.provider.disconnect();
    if (!this.#members.includes(member)) return;
    this.#edit(member, 1);
    member.provider.connect();
  }

  /** @param {Member} member */
  async #close(member) {
    this.trace.push(`${member.number} leaves`);
    this.#members = this.#members.filter((other) => other !== member);
    this.#edit(member, this.#dice.below(2));
    await member.provider.destroy();
    if (!member.provider.hasUnsyncedChanges) this.#delivered.push(...member.edits);
    member.doc.destroy();
  }

  /** Its last edit may be on its way. @param {Member} member */
  async #kill(member) {
    const remover = this.#members.find((one) => one !== member && one.provider.synced && !one.reads);
    if (!remover) return;
    this.trace.push(`${member.number} dies`);
    this.#members = this.#members.filter((other) => other !== member);
    this.#edit(member, 1);
    await sleep(this.#dice.pick([0, 30]));
    // The remover may be leaving, or cut off from the node.
    const removed = () => remover.tap.room.remove(member.tap.room.self.id);
    await removed().catch(() => this.#removeLater(member));
    member.doc.destroy();
  }

  // It must not leave by itself, which would hand its edits over.
  async #removeLater({ tap }) {
    const { runtime } = this.#clients.find(({ reads }) => !reads);
    const room = await runtime.join(tap.room.name, { secret: this.secret, persist: true });
    await room.remove(tap.room.self.id);
    await room.leave();
  }

  async #measure() {
    const present = [...this.#members];
    // A log may still be replaced by a stored one, or have entries that change nothing.
    const isStoredIfWanted = () => this.#isStored || !present.some(({ stores, reads }) => stores && !reads);
    const isSaved = () => present.every(({ provider }) => !provider.hasUnsyncedChanges);
    await this.#until(
      "other",
      () => isStoredIfWanted() && isSaved() && new Set(present.map(({ tap }) => tap.read)).size === 1,
    );
    const edits = this.#dice.pick([0, 6]);
    const sizeOf = ({ tap: { log } }) => log.info.snapshotBytes + log.info.entryBytes;
    const sizeBefore = sizeOf(present[0]);
    for (const { tap } of present) tap.bytes = 0;
    // With `store`, it would have a temporary log replaced.
    const newcomer = this.#open(undefined, this.#isStored ? {} : { store: false });
    for (let i = 0; i < edits; i++) {
      this.#edit(this.#dice.pick(present), 1);
      await sleep(10);
    }
    await this.#converge();
    // The last edit of a member that has died may still arrive, and the log may have been compacted meanwhile.
    const entries = (edits + 1) * cost.edit;
    this.#checkCost("join", present, cost.cursor + entries);
    this.#checkCost(
      "join",
      [newcomer],
      Math.max(sizeBefore, sizeOf(newcomer)) + present.length * cost.cursor + entries,
    );

    const candidates = this.#members.filter((one) => this.#members.some((other) => other !== one && !other.reads));
    const leaver = this.#dice.pick(candidates);
    this.trace.push(`${leaver.number} leaves quietly`);
    this.#members = this.#members.filter((other) => other !== leaver);
    for (const { tap } of this.#members) tap.bytes = 0;
    await leaver.provider.destroy();
    leaver.doc.destroy();
    await this.#converge();
    this.#checkCost("leave", this.#members, cost.cursor);
  }

  get #disturbed() {
    return this.#taps.some(({ disturbed }) => disturbed);
  }

  /** @param {"join" | "leave"} rule @param {Member[]} members @param {number} limit */
  #checkCost(rule, members, limit) {
    const costly = members.find(({ tap }) => tap.bytes > limit);
    if (costly && !this.#disturbed)
      throw new Breach(rule, `a ${rule} costs ${costly.number} ${costly.tap.bytes} bytes; the limit is ${limit}`);
  }

  /** A reader may keep an edit that ended with a temporary log, or with its released author. */
  async #converge() {
    const members = this.#members;
    const writers = members.filter(({ reads }) => !reads);
    const current = members.filter(({ isCurrent }) => isCurrent);
    const clients = members.map(({ doc }) => doc.clientID);
    const hasAll = (member) => writers.every((writer) => member.hasAllOf(writer));
    const seesAll = ({ provider: { awareness } }) =>
      awareness.getStates().size === clients.length && clients.every((client) => awareness.getStates().has(client));
    const isConfirmed = ({ provider }) => !provider.hasUnsyncedChanges;
    await this.#until("other", () => members.every(({ provider }) => provider.synced));
    await this.#until("equal", () => members.every(hasAll));
    await this.#until(
      "equal",
      () => (this.#disturbed && !this.#wasStored) || contains(writers[0].doc, this.#delivered),
    );
    await this.#until("equal", () => current.every(seesAll));
    // The node keeps no cursors for a released newcomer, which sees each one when it moves.
    await this.#until("equal", () => {
      if (members.every(seesAll)) return true;
      for (const member of current) member.moveCursor();
      return false;
    });
    await this.#until("told", () => writers.every(isConfirmed));
    const odd = members.flatMap(({ errors }) => errors).find((error) => error !== "undelivered");
    if (odd) throw new Breach("other", `a member got ${odd}`);
    this.#wasStored ||= this.#isStored;
  }

  /** @param {Breach["rule"]} rule @param {() => boolean} condition */
  async #until(rule, condition) {
    // Polls are counted, because the process may stall.
    for (let polls = 0; !condition(); polls++) {
      if (polls * pollTime > hangTime)
        throw new Breach(rule, `this never holds: ${condition}\n${this.#members.join("\n")}`);
      await sleep(pollTime);
    }
  }
}
