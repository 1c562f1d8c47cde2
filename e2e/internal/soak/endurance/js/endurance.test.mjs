// After ten times the rounds, a client needs no more memory, and no more work for a round, than after the first ones.
// ENDURANCE_TREE=folder tests the sources of another checkout.
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { open } from "../../../../../web/test/real/clients.mjs";
import { scale } from "./build.mjs";
import { sites } from "./sites.mjs";
import { mint } from "./token.mjs";

/** @typedef {import("./meter.mjs").Sample & { rounds: number }} Sample */

const firstRounds = 8 * scale;
const settleLimit = 60_000;

/** Sends visitors to a site, and takes samples between them. */
class Rounds {
  #done = 0;

  /** @param {import("./sites.mjs").Site} site @param {import("hyroute").Runtime} observer */
  constructor(site, observer) {
    this.site = site;
    this.observer = observer;
  }

  /** Runs until so many rounds are done in all. @param {number} total @returns {Promise<Sample>} */
  async runTo(total) {
    const { url, resident, visit, heap } = this.site;
    for (; this.#done < total; this.#done++) {
      const name = `visitor-${String(this.#done).padStart(6, "0")}`;
      await visit({ url, resident, name, token: await mint(name), vanishes: this.#done % 4 === 0 });
    }
    await this.settle();
    const sample = await this.#ask("measure");
    if (heap) sample.memory.heap = await heap();
    return { ...sample, rounds: total };
  }

  /** Waits until the client has all that the visitors sent, and their grace periods in its rooms are over. */
  async settle() {
    const count = this.#done;
    const wanted = { broadcasts: count, entries: count, jobs: count, streams: count, members: 0 };
    const end = Date.now() + settleLimit;
    let status = await this.#ask("status");
    while (!isDeepStrictEqual(status, wanted) && Date.now() < end) {
      await sleep(250);
      status = await this.#ask("status");
    }
    assert.deepEqual(status, wanted);
  }

  /** @param {string} question */
  async #ask(question) {
    return (await this.observer.request(this.site.resident, question, { timeout: settleLimit })).value;
  }
}

/** @param {Sample} before @param {Sample} after @returns {import("./meter.mjs").Counts} */
function workPerRound(before, after) {
  const perRound = (name) => Math.round((after.work[name] - before.work[name]) / (after.rounds - before.rounds));
  return Object.fromEntries(Object.keys(after.work).map((name) => [name, perRound(name)]));
}

/**
 * Describes the counts that have grown beyond their limit.
 * @param {import("./meter.mjs").Counts} early @param {import("./meter.mjs").Counts} late
 * @param {(early: number, name: string) => number} limit @returns {string[]}
 */
function excesses(early, late, limit) {
  const names = Object.keys(late).filter((name) => !(late[name] <= limit(early[name] ?? 0, name)));
  return names.map((name) => `${name} grew from ${early[name]} to ${late[name]}`);
}

/**
 * The module's size is a high-water mark, which garbage alone raises by about 2 MB. What the core keeps is in `core`.
 * @param {number} bytes @param {string} name @returns {number}
 */
function memoryLimit(bytes, name) {
  return bytes + Math.max(bytes / 10, name === "module" ? 4e6 : 2e6);
}

describe("a long-lived client is as good as new", { concurrency: 4, timeout: 600_000 * scale }, () => {
  for (const [place, start] of Object.entries(sites)) {
    it(`in ${place}`, async (t) => {
      const site = await start(t);
      const observer = await open(t, site.url, { name: "observer", token: await mint("observer") });
      observer.on("message", (message) => message.wantsReply && void message.reply(message.value));
      const rounds = new Rounds(site, observer);
      await rounds.settle();
      const first = await rounds.runTo(firstRounds);
      // Work is averaged over enough rounds to include several snapshots.
      const earlyWork = workPerRound(first, await rounds.runTo(4 * firstRounds));
      const beforeLast = await rounds.runTo(7 * firstRounds);
      const last = await rounds.runTo(10 * firstRounds);
      const lateWork = workPerRound(beforeLast, last);

      t.diagnostic(`bytes: ${JSON.stringify(first.memory)}, then ${JSON.stringify(last.memory)}`);
      t.diagnostic(`a round: ${JSON.stringify(earlyWork)}, then ${JSON.stringify(lateWork)}`);
      const faults = [
        ...excesses(first.memory, last.memory, memoryLimit),
        ...excesses(earlyWork, lateWork, (count) => 1.3 * count),
        // A table that gains an entry in each round would take far more rounds to show in the heap.
        ...excesses(first.entries, last.entries, (count) => count + 6 * firstRounds),
      ];
      assert.deepEqual(faults, []);
    });
  }
});
