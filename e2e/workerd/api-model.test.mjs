// The model of the API in Durable Objects. Each seed is an object with a queue, topics, a room and a log, which
// hibernates and is evicted at random. The seeds of a group share a node and a worker, and so their restarts.
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { seeds } from "../../internal/testbed/tier.mjs";
import { generator } from "../../web/test/page-faults/random.js";
import { build, deploy } from "./deployment.mjs";
import { kinds, Partner, poll } from "./partner.mjs";

const listener = build("e2e/workerd/listener.wrangler.json");
const groupSize = 10;
const rounds = 3;
const stepsInRound = 10;
const hibernationTime = 19_000;

class Scenario {
  steps = [];
  /** The object has lost its memory, or the node has, other than by hibernation. */
  disturbed = false;
  #visitor;

  constructor(seed) {
    this.seed = seed;
    this.random = generator(`seed ${seed}`);
    this.words = ["secret", "slow", "unawaited", "concurrent", "direct"].filter(() => this.random.chance(0.35));
    this.evicts = this.random.chance(0.6);
  }

  async start(site) {
    const name = ["object", this.seed, ...this.words].join("-");
    this.partner = await Partner.start(site, name, { directLimit: this.random.pick([0, 16]) });
  }

  async playRound() {
    const choices = [...kinds, "room", "visit", "pause", ...(this.evicts ? ["evict", "evict"] : [])];
    for (let i = 0; i < stepsInRound; i++) await this.#step(this.random.pick(choices));
  }

  /** Once the faults have stopped, messages of each kind must arrive, without a send to the object's name. */
  async recover() {
    const { partner } = this;
    await partner.observe({ evictAfter: 0 });
    await poll(async () => {
      const seen = await partner.observe();
      const lacking = kinds.filter((kind) => !this.#hasEnough(kind, seen.events));
      for (const kind of lacking) if (this.#mayBeLost(kind) || !partner.sent[kind]) await partner.send(kind);
      if (lacking.length > 0) await sleep(1000);
      const members = partner.room.members.map(({ id }) => id);
      return lacking.length === 0 && isDeepStrictEqual(seen.members, members);
    });
  }

  async judge() {
    const { partner } = this;
    const { events } = await partner.observe();
    const told = (list, kind) => list.some((event) => event.kind === kind);
    for (const kind of ["queue", "durable"]) {
      const first = events.filter((event) => event.kind === kind && !(event.redelivered && this.disturbed));
      assert.equal(new Set(numbers(first, kind)).size, first.length, `${kind}: a repeat is not marked`);
    }
    assert.deepEqual(numbers(events, "log"), upTo(partner.sent.log), "log");
    assert.ok(!told(events, "log gap"));
    const published = numbers(events, "topic");
    if (this.words.includes("concurrent")) published.sort((a, b) => a - b);
    checkSequence("topic", published, partner.sent.topic, told(events, "missed"));
    checkSequence("room", numbers(events, "room"), partner.sent.room, told(events, "gap"));
    const echoesMayLack = told(events, "gap") || told(partner.echoes, "gap");
    checkSequence("echo", numbers(partner.echoes, "room"), partner.sent.room, echoesMayLack);
    assert.equal(partner.room.others.filter(({ address }) => address === partner.address).length, 1);
    if (this.disturbed) return;
    assert.deepEqual([partner.leaves, echoesMayLack, told(events, "missed")], [0, false, false], "it was noticed");
  }

  async describe() {
    const { name, sent, echoes } = this.partner;
    const { events, members } = await this.partner.observe();
    const show = (list) => list.map(({ kind, value = "", redelivered }) => `${kind} ${value}${redelivered ? "*" : ""}`);
    return [name, this.steps, JSON.stringify(sent), show(events), show(echoes), members].join("\n");
  }

  async #step(step) {
    const { partner } = this;
    this.steps.push(step);
    if (step === "pause") await sleep(this.random.pick([10, 100, 1000]));
    else if (step === "visit") await this.#visit();
    else if (step === "evict") {
      this.disturbed = true;
      await partner.observe({ evictAfter: this.random.pick([1, 5, 15, 60, 300]) });
    } else {
      const burst = upTo(this.random.pick([1, 1, 3, 8]));
      await Promise.all(burst.map(() => partner.send(step, this.random.chance(0.3))));
    }
  }

  async #visit() {
    const { me, name, secret } = this.partner;
    const leaving = this.#visitor;
    this.#visitor = leaving ? undefined : await me.join(name, { secret, deadline: 120_000 });
    await leaving?.leave();
  }

  #mayBeLost(kind) {
    return this.disturbed && (kind === "topic" || kind === "room");
  }

  #hasEnough(kind, events) {
    const sent = this.partner.sent[kind];
    const arrived = new Set(numbers(kind === "room" ? this.partner.echoes : events, kind));
    return arrived.has(sent) && (this.#mayBeLost(kind) || arrived.size === sent);
  }
}

const upTo = (length) => Array.from({ length }, (_, i) => i + 1);
const numbers = (events, wanted) => events.filter(({ kind }) => kind === wanted).map(({ value }) => value);

/** Messages come once and in order, and some are missing only if the application was told. */
function checkSequence(label, arrived, sent, told) {
  const expected = upTo(sent).filter((number) => !told || arrived.includes(number));
  assert.deepEqual(arrived, expected, label);
}

async function restart(program, signal, scenarios) {
  for (const scenario of scenarios) scenario.disturbed = true;
  await program.stop(signal);
  await program.start();
}

async function playGroup(t, number, group) {
  const site = await deploy(listener, { durable: true });
  t.after(site.stop);
  const scenarios = group.map((seed) => new Scenario(seed));
  const random = generator(`group ${number}`);
  const faults = [
    [site.workerd, "SIGKILL"],
    [site.node, "SIGTERM"],
    [site.node, "SIGKILL"],
  ];
  for (const scenario of scenarios) await scenario.start(site);
  for (let round = 1; round <= rounds; round++) {
    await Promise.all(scenarios.map((scenario) => scenario.playRound()));
    const restarts = number % 2 === 1;
    if (round < rounds && (!restarts || random.chance(0.5))) await sleep(hibernationTime);
    if (restarts) await restart(...random.pick(faults), scenarios);
  }
  for (const scenario of scenarios) {
    await t.test(`seed ${scenario.seed}`, async (t) => {
      try {
        await scenario.recover();
        await scenario.judge();
      } catch (error) {
        t.diagnostic(await scenario.describe());
        throw error;
      }
    });
  }
}

describe("the API in an evicted object", { concurrency: 4 }, () => {
  const all = seeds(2 * groupSize);
  const groupOf = (seed) => Math.ceil(seed / groupSize);
  for (const number of new Set(all.map(groupOf))) {
    const group = all.filter((seed) => groupOf(seed) === number);
    it(`group ${number}`, (t) => playGroup(t, number, group));
  }
});
