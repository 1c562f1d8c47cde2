// One seed: members of any version come, edit and go, often at the same moment. Their documents must become equal, and
// a join or a leave must cost a current member only a little, however long the document's history is.
import { setTimeout as sleep } from "node:timers/promises";
import * as Y from "yjs";
import { ignoreScripted, Thrower } from "../../../internal/testbed/thrower.mjs";
import { Member, original } from "./crowd-member.mjs";
import { Breach, Dice } from "./seeded.mjs";
import { contains } from "./stored.mjs";

const maxMembers = 8;
const hangTime = 90_000;
const pollTime = 40;
// A newcomer asks one more member after this time, then after twice that, and so on.
const firstAnswerTimeout = 3000;
// In bytes for each member: greetings, a comparison of digests, and an edit made meanwhile.
const cost = { greeting: 350, comparison: 1200, edit: 250 };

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
  #dice;

  /** @param {number} seed @param {Client[]} clients */
  constructor(seed, clients) {
    const dice = new Dice(`crowd ${seed}`);
    this.#dice = dice;
    this.seed = seed;
    this.thrower = new Thrower(seed, seed % 2 === 0 ? 0 : 15);
    this.storeChance = dice.pick([0, 0, 50, 100, 100]);
    this.secret = dice.chance(15) ? `the secret of seed ${seed}` : undefined;
    const mixed = dice.chance(70);
    this.clients = clients.filter(({ version }) => version.name === "current" || mixed);
  }

  /** The part without faults of the network, in which each message can be counted. */
  async begin() {
    const founder = this.#open(this.#dice.pick(this.clients.filter(({ reads }) => !reads)), original);
    await this.#until("other", () => founder.provider.synced);
    for (let i = 0; i < 3; i++) this.#open();
    await this.#settle();
    for (let i = 0; i < 3; i++) {
      await this.act(1);
      await this.#settle();
    }
    await this.#measure();
  }

  /** Takes some bursts of steps. In each, one member that has the document stays. @param {number} bursts */
  async act(bursts) {
    for (let i = 0; i < bursts; i++) {
      const anchor = this.#dice.pick(this.#members.filter((one) => one.hasOriginal && !one.reads));
      const steps = [];
      for (const member of this.#members) member.tap.lag = this.#dice.pick([0, 0, 0, 5, 40]);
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

  /** The node may have died with the last edits of a member that has left. */
  async finish() {
    this.#delivered = [];
    await this.#converge();
  }

  abandon() {
    for (const { doc } of this.#members) doc.destroy();
  }

  /** @param {Member} anchor */
  async #step(anchor) {
    const [kind, member] = [this.#dice.below(100), this.#dice.pick(this.#members)];
    if (kind < 25 && this.#members.length < maxMembers) this.#edit(this.#open(), this.#dice.below(2));
    else if (kind < 60 || member === anchor) this.#edit(member, 2);
    else if (kind < 72) await this.#reconnect(member);
    else if (kind < 88 || !member.provider.synced) await this.#close(member);
    else await this.#kill(member, anchor);
  }

  /** @param {Client} client @param {Uint8Array} [content] */
  #open(client = this.#dice.pick(this.clients), content = undefined) {
    const store = this.#dice.chance(this.storeChance);
    const options = { directLimit: this.#dice.pick([0, 16]), ...(store && { store }) };
    if (this.secret) options.secret = this.secret;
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
    // What is only in the log reaches nobody if no member reads that.
    const isShared = !member.stores || this.storeChance === 100;
    if (isShared && member.provider.hasUnsyncedChanges === false) this.#delivered.push(...member.edits);
    member.doc.destroy();
  }

  /** Its last edit reaches only one member. @param {Member} member @param {Member} anchor */
  async #kill(member, anchor) {
    const others = this.#members.filter((one) => one !== member && one.provider.synced && !one.reads);
    const remover = others[0];
    if (!remover) return;
    const witness = this.#dice.pick(others);
    this.trace.push(`${member.number} dies, heard by ${witness.number}`);
    this.#members = this.#members.filter((other) => other !== member);
    this.lostEdits ||= witness !== anchor;
    member.tap.onlyTo = witness.tap.room.self.id;
    this.#edit(member, 1);
    await sleep(this.#dice.pick([0, 30]));
    // The remover may be leaving, or cut off from the node.
    const removed = () => remover.tap.room.remove(member.tap.room.self.id);
    await removed().catch(() => this.#removeLater(member));
    member.doc.destroy();
  }

  // It must not leave by itself, which would say that all have its messages.
  async #removeLater({ tap }) {
    const { runtime } = this.clients.find(({ version, reads }) => version.name === "current" && !reads);
    const room = await runtime.join(tap.room.name, { secret: this.secret, persist: true });
    await room.remove(tap.room.self.id);
    await room.leave();
  }

  async #measure() {
    for (const member of this.#members) member.tap.lag = 0;
    for (const member of this.#members) if (member.stores && !member.reads) await member.provider.whenSaved;
    const client = this.#dice.pick(this.clients.filter(({ version }) => version.name === "current"));
    const edits = this.#dice.pick([0, 6]);
    const start = performance.now();
    const joining = await this.#costOf(async () => {
      this.#open(client);
      for (let i = 0; i < edits; i++) {
        this.#edit(this.#dice.pick(this.#members.slice(0, -1)), 1);
        await sleep(10);
      }
    });
    const sources = 1 + Math.floor(Math.log2(1 + (performance.now() - start) / firstAnswerTimeout));
    // With storage, the document comes from the log.
    const copies = this.storeChance === 100 ? 0 : sources;
    const each = cost.greeting + edits * cost.edit + (edits > 0 ? cost.comparison : 0);
    const { length } = Y.encodeStateAsUpdate(this.#members[0].doc);
    this.#checkCost("join", joining, copies * length + sources * cost.comparison, each);

    const candidates = this.#members.filter((one) => this.#members.some((other) => other !== one && !other.reads));
    const leaver = this.#dice.pick(candidates);
    // An older member may be the hub, with something left to pass on.
    const isNoticeOnly = leaver === this.#members.at(-1);
    this.trace.push(`${leaver.number} leaves quietly`);
    this.#members = this.#members.filter((other) => other !== leaver);
    const leaving = await this.#costOf(() => leaver.provider.destroy());
    leaver.doc.destroy();
    this.#checkCost("leave", leaving, 0, isNoticeOnly ? cost.greeting : 2 * cost.comparison);
  }

  get #disturbed() {
    return this.#taps.some(({ disturbed }) => disturbed);
  }

  /** @param {() => Promise<void>} action */
  async #costOf(action) {
    for (const { tap } of this.#members) tap.bytes = 0;
    await action();
    await this.#settle();
    return this.#members.reduce((sum, { tap }) => sum + tap.bytes, 0);
  }

  /** @param {"join" | "leave"} rule @param {number} bytes @param {number} once @param {number} each */
  #checkCost(rule, bytes, once, each) {
    const count = this.#members.length;
    const limit = once + count * each;
    if (bytes > limit && !this.#disturbed)
      throw new Breach(rule, `a ${rule} costs ${bytes} bytes with ${count} members; the limit is ${limit}`);
  }

  async #settle() {
    await this.#converge();
    await this.#until("other", () => {
      const taps = this.#members.map(({ tap }) => tap);
      return this.#disturbed || taps.every((tap) => tap.isQuiet(taps));
    });
  }

  /** A reader may keep an edit that died with its author. */
  async #converge() {
    const members = this.#members;
    const writers = members.filter(({ reads }) => !reads);
    const clients = members.map(({ doc }) => doc.clientID);
    const hasAll = (member) => writers.every((writer) => member.hasAllOf(writer));
    const seesAll = ({ provider }) => clients.every((client) => provider.awareness.getStates().has(client));
    const isConfirmed = ({ provider }) => writers.length < 2 || !provider.hasUnsyncedChanges;
    await this.#until("other", () => members.every(({ provider }) => provider.synced));
    await this.#until("equal", () => members.every(hasAll));
    await this.#until("equal", () => this.lostEdits || this.#disturbed || contains(writers[0].doc, this.#delivered));
    await this.#until("equal", () => members.every(seesAll));
    await this.#until("told", () => writers.every(isConfirmed));
    const odd = members.flatMap(({ errors }) => errors).find((error) => error !== "undelivered");
    if (odd) throw new Breach("other", `a member got ${odd}`);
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
