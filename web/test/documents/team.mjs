// The members of one document, each behind its own router, and the rules that hold on any link that moves bytes.
import { randomBytes } from "node:crypto";
import * as Y from "yjs";
import { until } from "../../../internal/testbed/until.mjs";
import { Breach } from "./seeded.mjs";
import { unstalledNow } from "./stalls.mjs";

// A small message waits at most so many milliseconds, and two round trips, behind other traffic.
const maxWait = 2000;
// Before that holds, it may also wait for the first bytes in each direction, because a new link counts as fast.
const firstQueue = 64 << 10;

/** In milliseconds. @param {{ bytes: number, rate: number }} link */
function firstQueueLeft({ bytes, rate }) {
  return (1000 * Math.max(0, firstQueue - bytes)) / rate;
}

export class Team {
  /**
   * @type {{ router: import("./site.mjs").Router, runtime: import("hyroute").Runtime,
   *   chat: import("hyroute").Room, provider?: import("hyroute/yjs").HyrouteProvider }[]}
   */
  members = [];
  step = "";
  /** Rejects when a rule is broken. @type {Promise<never>} */
  breach;
  /**
   * Of each small message, by its number and recipient.
   * @type {Map<string, { wait: number, limit: number, text: string }>}
   */
  waits = new Map();
  #fail;
  #letters = 0;
  /** For each small message and recipient, how long the rest of the first queues could take. @type {number[][]} */
  #allowances = [];

  /**
   * @param {import("./site.mjs").Site} site @param {string} name @param {import("./slow-story.mjs").Client[]} clients
   * @param {import("hyroute/yjs").ProviderOptions} options @param {boolean} encrypted
   */
  constructor(site, name, clients, options, encrypted) {
    Object.assign(this, { site, name, clients, options, encrypted });
    this.breach = new Promise((_, reject) => {
      this.#fail = (rule, text) => reject(new Breach(rule, `${text}, in ${name}`));
    });
    this.breach.catch(() => undefined);
  }

  async connect() {
    await Promise.all(this.clients.map((_, index) => this.#connect(index)));
    const isComplete = (chat) => chat.members.length === this.clients.length;
    await Promise.all(this.members.map(({ chat }) => until(chat, "change", () => isComplete(chat))));
  }

  /** Gives some members a provider, at the same moment. @param {number[]} indexes */
  async open(indexes) {
    for (const index of indexes) {
      const member = this.members[index];
      const join = async (...values) => this.#watch(index, await member.runtime.join(...values));
      member.provider = new this.clients[index].version.Provider({ join }, this.name, new Y.Doc(), this.options);
      member.provider.on("error", (error) => this.#fail("other", `${index} got ${error}`));
    }
    await Promise.all(indexes.map((index) => this.members[index].provider.whenSynced));
    await this.#converge();
  }

  /** @param {number} index @param {number} size */
  paste(index, size) {
    this.#insert(index, randomBytes(size / 2).toString("hex"));
    return this.#converge();
  }

  typeEverywhere() {
    for (const index of this.members.keys()) this.#insert(index, ".");
    return this.#converge();
  }

  /** The members take turns. */
  chat() {
    const number = this.#allowances.length;
    const from = number % this.members.length;
    const up = firstQueueLeft(this.members[from].router.uplink);
    this.#allowances.push(this.members.map(({ router }) => up + firstQueueLeft(router.downlink)));
    const sentAt = Math.round(unstalledNow());
    this.members[from].chat.broadcast({ number, from, sentAt }).catch(() => undefined); // its room reports why
  }

  async close() {
    this.#fail = () => undefined;
    for (const { router } of this.members.filter(Boolean)) {
      for (const link of [router.uplink, router.downlink]) Object.assign(link, { rate: Infinity, delay: 0 });
    }
    const close = async ({ provider, runtime, router }) => {
      provider?.doc.destroy();
      await this.site.disconnect(runtime, router);
    };
    await Promise.all(this.members.filter(Boolean).map(close));
  }

  /** @param {number} index */
  async #connect(index) {
    const { uplink, downlink, version } = this.clients[index];
    const router = await this.site.route({ uplink, downlink });
    const runtime = await this.site.connect("owner", { router, version, encrypted: this.encrypted });
    this.members[index] = { router, runtime };
    // It has no deadline, because many runtimes start together.
    const chat = this.#watch(index, await runtime.join(`${this.name}.chat`, { directLimit: 0, persist: true }));
    runtime.on("status", ({ kind, status, reason }) => {
      if (kind === "node" && status !== "live") this.#fail("socket", `the socket of ${index} is ${status}: ${reason}`);
    });
    chat.on("message", ({ value }) => this.#noteWait(value, index));
    this.members[index].chat = chat;
  }

  /** @param {number} index @param {import("hyroute").Room} room */
  #watch(index, room) {
    room.on("gap", () => this.#fail("gap", `${index} has a gap in ${room.name}`));
    room.on("leave", ({ reason }) => this.#fail("removed", `${index} sees a member of ${room.name} leave: ${reason}`));
    return room;
  }

  /** @param {{ number: number, from: number, sentAt: number }} message @param {number} to */
  #noteWait({ number, from, sentAt }, to) {
    const oneWay = (this.clients[from].uplink?.delay ?? 0) + (this.clients[to].downlink?.delay ?? 0);
    const wait = Math.round(unstalledNow() - sentAt - oneWay);
    const text = `a small message from ${from} to ${to} has waited ${wait} ms, during "${this.step}"`;
    this.waits.set(`${number} ${to}`, { wait: wait - this.#allowances[number][to], limit: maxWait + 4 * oneWay, text });
  }

  /** @param {number} index @param {string} text */
  #insert(index, text) {
    this.members[index].provider.doc.getText().insert(0, text);
    this.#letters += text.length;
  }

  /** `whenSaved` would save at once, and so hide when a provider saves by itself. */
  async #converge() {
    const providers = this.members.flatMap(({ provider }) => provider ?? []);
    const hasAll = ({ doc }) => until(doc, "update", () => doc.getText().length === this.#letters);
    await Promise.all(providers.map(hasAll));
    await Promise.all(providers.map((one) => until(one, "unsyncedChanges", () => !one.hasUnsyncedChanges)));
  }
}
