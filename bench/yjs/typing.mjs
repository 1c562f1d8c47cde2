// Lets editors type into one document, and measures each second of it.
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { closeAll, openAll } from "./opening.mjs";

/**
 * @typedef {object} Second
 * @property {number[]} delays from each edit of this second to each other editor, in milliseconds
 * @property {number} editorCpu of all editors together, in milliseconds for each edit
 * @property {number} serverCpu in milliseconds
 */
/**
 * @typedef {object} Plan
 * @property {import("./subjects.mjs").Subject} subject
 * @property {number} members
 * @property {number} writers how many of the members type
 * @property {number} warm seconds that are not reported
 * @property {number} seconds that are
 * @property {boolean} [direct] whether the reported seconds wait for direct paths
 */

export const editsPerSecond = 5;
const maxSecondsUntilDirect = 60;
const warmUp = { members: 10, count: 1000, pause: 10 };

/**
 * Sends 10,000 edits through a server, so that its code and the editors' is compiled before a measurement.
 * @param {import("./editors.mjs").Editors} host @param {Plan["subject"]} subject
 */
export async function warmUpServer(host, subject) {
  const { members, count, pause } = warmUp;
  const { editors } = await openAll(host, { subject, members });
  await Promise.all(editors.map(({ call }) => call("type", { count, pause })));
  await Promise.all(editors.map(({ call }) => call("settle", members * count)));
  await closeAll(editors);
}

/**
 * The members open the document one after another, and all writers begin as soon as the last has it.
 * @param {import("./editors.mjs").Editors} host @param {Plan} plan
 * @returns {Promise<{ opening: number, reported: Second[] }>}
 */
export async function measureTyping(host, { subject, members, writers, warm, seconds, direct }) {
  const { editors, opening } = await openAll(host, { subject, members });
  const all = (method, argument) => Promise.all(editors.map(({ call }) => call(method, argument)));
  const editorCpu = await host.clock();

  /** @type {Second[]} */
  const measured = [];
  async function type(duration) {
    const order = { count: duration * editsPerSecond, pause: 1000 / editsPerSecond };
    const typed = Promise.all(editors.slice(0, writers).map(({ call }) => call("type", order)));
    const start = performance.now();
    let before = [editorCpu(), subject.cpu()];
    for (let second = 1; second <= duration; second++) {
      await sleep(Math.max(0, start + 1000 * second - performance.now()));
      if (second === duration) await typed;
      const after = [editorCpu(), subject.cpu()];
      const edits = writers * editsPerSecond;
      measured.push({ delays: [], editorCpu: (after[0] - before[0]) / edits, serverCpu: after[1] - before[1] });
      before = after;
    }
  }

  await type(warm);
  while (direct && (await all("direct")).includes(false)) {
    assert.ok(measured.length < warm + maxSecondsUntilDirect, "the direct paths did not come up");
    await type(2);
  }
  await type(seconds);
  await all("settle", writers * measured.length * editsPerSecond);
  const times = await all("times");
  await closeAll(editors);

  const sent = new Map(times.map(({ client, sent }) => [client, sent]));
  for (const [client, clock, time] of times.flatMap(({ received }) => received)) {
    measured[Math.floor(clock / editsPerSecond)].delays.push(time - sent.get(client)[clock]);
  }
  for (const { delays } of measured) assert.equal(delays.length, writers * (members - 1) * editsPerSecond);
  return { opening, reported: measured.slice(-seconds) };
}
