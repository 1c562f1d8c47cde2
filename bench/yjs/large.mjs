// Counts the bytes that a large document costs on a mobile link. bench/README.md has the method.
import assert from "node:assert/strict";
import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";
import { startRouter } from "../../internal/testbed/router.mjs";
import { mean, quantile } from "./report.mjs";

/** @typedef {typeof import("./large-member.js")} Script */
/** @typedef {import("./large-member.js").Member} Member */
/** @typedef {Awaited<ReturnType<typeof startRouter>>} Router */
/** @typedef {{ member: Member, router: Router }} Visitor */
/** @typedef {{ client: string, url: string, minutes: number, paced: number }} Plan */

const roundTrip = 150;
const downRate = 1.6e6 / 8;
const upRate = 0.75e6 / 8;
const keysPerSecond = 3;
// A second of typing takes far fewer bytes, and one of a compaction far more.
const compactionBytes = 8000;
// What a provider still sends in this time belongs to the visit.
const visitTail = 2000;
// Longer than a room's grace period.
const offlineTime = 6000;
const offlineKeys = 20_000;
const colleagueKeys = 2000;
const hangTimeout = 120_000;

/** @param {Visitor} visitor */
const bytesOf = ({ router }) => router.uplink.bytes + router.downlink.bytes;

/** Stores copies of the document on one subject's server, and connects members to them. */
class Site {
  /** @type {(() => unknown)[]} */
  #closers = [];
  #members = 0;
  #script;
  #plan;
  #state;

  /** @param {Script} script @param {Plan} plan */
  constructor(script, plan) {
    this.#script = script;
    this.#plan = plan;
    this.#state = script.largeState();
  }

  /** Returns the name of a new copy. @param {string} purpose */
  async store(purpose) {
    const name = `large-${purpose}-${this.#plan.client}`;
    const author = await this.open(name, { copy: this.#state });
    await author.close();
    return name;
  }

  /** Opens a document beside the server, unless `visit` has a URL. @param {string} name @param {object} [visit] */
  async open(name, visit) {
    this.#members++;
    const member = new this.#script.Member(this.#members);
    await member.open({ client: this.#plan.client, url: this.#plan.url, name, ...visit });
    return member;
  }

  /** Opens a document over a new mobile link. @type {(name: string, visit?: object) => Promise<Visitor>} */
  async visit(name, visit) {
    const url = new URL(this.#plan.url);
    const router = await startRouter({ name, after: (close) => this.#closers.push(close) }, url.port);
    Object.assign(router.uplink, { rate: upRate, delay: roundTrip / 2 });
    Object.assign(router.downlink, { rate: downRate, delay: roundTrip / 2 });
    url.host = router.address;
    return { router, member: await this.open(name, { ...visit, url: url.href }) };
  }

  close() {
    for (const close of this.#closers) close();
  }
}

/** The part of y-indexeddb's IndexeddbPersistence that hyroute's provider uses. */
function memoryCache() {
  const values = new Map();
  return {
    whenSynced: Promise.resolve(),
    get: async (key) => values.get(key),
    set: async (key, value) => void values.set(key, value),
  };
}

/** @param {Site} site */
async function measureVisits(site) {
  const name = await site.store("visits");
  const options = { cache: memoryCache() };
  async function visit(copy) {
    const visitor = await site.visit(name, { copy, options });
    await sleep(visitTail);
    const { state, text } = visitor.member;
    await visitor.member.close();
    return { bytes: bytesOf(visitor), state, text };
  }
  const first = await visit();
  const cached = await visit(first.state);
  assert.ok(first.text.length >= 1e6 && cached.text === first.text, "a visit lacks the text");
  return { "a first visit, kB": first.bytes / 1000, "a cached visit, kB": cached.bytes / 1000 };
}

/** Types a second's keys in a second. @param {Member} member */
async function typeInRealTime(member) {
  const began = performance.now();
  for (let key = 1; key <= keysPerSecond; key++) {
    member.press(true);
    await sleep(began + (1000 * key) / keysPerSecond - performance.now());
  }
}

/** Types a second's keys at once, and saves them. @param {Member} member */
async function typeAtOnce(member) {
  for (let key = 0; key < keysPerSecond; key++) {
    member.press();
    await nextTurn(); // as in real time, a provider that sends at once makes an entry of each key
  }
  await member.save();
}

/**
 * Lets all editors act, and returns the bytes on each link meanwhile.
 * @param {Visitor[]} editors @param {(member: Member, index: number) => Promise<unknown>} act
 */
async function trafficOf(editors, act) {
  const before = editors.map(bytesOf);
  await Promise.all(editors.map(({ member }, index) => act(member, index)));
  return editors.map((editor, index) => bytesOf(editor) - before[index]);
}

/** Returns the waits for a save since the last call. @param {Visitor[]} editors */
const takeWaits = (editors) => editors.flatMap(({ member }) => member.waits.splice(0));

/**
 * Compresses some seconds of typing, and returns what compactions have added to each link's bytes.
 * @param {Visitor[]} editors @param {number} seconds @param {number[]} usual The bytes of a second on each link.
 */
async function compactionsIn(editors, seconds, usual) {
  for (const link of editors.flatMap(({ router }) => [router.uplink, router.downlink])) link.delay = 0;
  const added = editors.map(() => 0);
  let compacting = false;
  for (let second = 0; second < seconds || compacting; second++) {
    const traffic = await trafficOf(editors, compacting ? typeInRealTime : typeAtOnce);
    compacting = traffic.some((bytes) => bytes > compactionBytes);
    for (const [index, bytes] of traffic.entries()) if (bytes > compactionBytes) added[index] += bytes - usual[index];
  }
  return added;
}

/** @param {Site} site @param {Plan} plan */
async function measureEditing(site, { minutes, paced }) {
  const name = await site.store("editing");
  const editors = await Promise.all([site.visit(name), site.visit(name), site.visit(name)]);
  const members = editors.map(({ member }) => member);
  await sleep(visitTail);
  const steady = await trafficOf(editors, async (member, index) => {
    await sleep((1000 * index) / keysPerSecond / editors.length);
    for (let second = 0; second < paced; second++) await typeInRealTime(member);
  });
  await agreement(members);
  const pacedWaits = takeWaits(editors);
  const usual = steady.map((bytes) => bytes / paced);
  assert.ok(Math.max(...usual) < compactionBytes, "a compaction in the paced seconds would be scaled to the hour");
  const added = await compactionsIn(editors, 60 * minutes - paced, usual);
  await agreement(members);
  const longestWait = Math.max(...pacedWaits, ...takeWaits(editors).map((wait) => wait + roundTrip));
  const leaving = await trafficOf(editors, (member) => member.close());
  const totals = usual.map((bytes, index) => 60 * minutes * bytes + added[index] + leaving[index]);
  return {
    "editing, kB on the mean link": mean(totals) / 1000,
    "the same, on the busiest link": Math.max(...totals) / 1000,
    "of the mean, kB for compactions and leaving": (mean(added) + mean(leaving)) / 1000,
    "the wait for a save, median ms": quantile(pacedWaits, 0.5),
    "the longest, outside compactions": Math.max(...pacedWaits),
    "the longest, with compactions": longestWait,
  };
}

/** @param {Site} site */
async function measureReturn(site) {
  const name = await site.store("return");
  const visitor = await site.visit(name);
  const { member, router } = visitor;
  const colleague = await site.open(name);
  await sleep(visitTail);
  router.up = false;
  router.cut();
  await sleep(offlineTime);
  for (let key = 0; key < offlineKeys; key++) {
    member.press();
    await nextTurn();
  }
  for (let key = 1; key <= colleagueKeys; key++) {
    colleague.press();
    if (key % keysPerSecond === 0) await colleague.save();
  }
  await colleague.save();
  const before = bytesOf(visitor);
  router.up = true;
  await agreement([member, colleague]);
  const bytes = bytesOf(visitor) - before;
  await Promise.all([member.close(), colleague.close()]);
  return { "a return from offline, kB": bytes / 1000 };
}

/** Waits until the members have saved, and have the same text. @param {Member[]} members */
async function agreement(members) {
  const deadline = performance.now() + hangTimeout;
  const agree = () => members.every(({ isSaved }) => isSaved) && new Set(members.map(({ text }) => text)).size === 1;
  while (!agree()) {
    assert.ok(performance.now() < deadline, "the members do not come to the same saved text");
    await sleep(50);
  }
}

/** Returns one subject's figures by name. @type {(script: Script, plan: Plan) => Promise<Record<string, number>>} */
export async function measureLarge(script, plan) {
  const site = new Site(script, plan);
  try {
    const visits = await measureVisits(site);
    const editing = await measureEditing(site, plan);
    const offline = await measureReturn(site);
    return { ...visits, ...editing, ...offline };
  } finally {
    site.close();
  }
}
