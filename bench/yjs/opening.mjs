// Lets editors open documents one after another, and measures how long that takes.
import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { countFrames } from "./frames.mjs";

/** @typedef {import("./editors.mjs").Editor} Editor */
/**
 * @typedef {object} Group
 * @property {import("./subjects.mjs").Subject} subject
 * @property {number} members
 * @property {boolean} [separate] whether each member has a document of its own
 * @property {object} [user] what each member puts into its awareness state
 */

const aftermath = 50; // ms
// In ms. Frames that follow the last member's opening within this time, such as acknowledgements, belong to it.
const frameTail = 1200;

/** Waits, for at most 5 s, until the browser has started or has closed the earlier tabs. @param {() => number} cpu */
async function untilIdle(cpu) {
  for (let i = 0; i < 10; i++) {
    const before = cpu();
    await sleep(500);
    if (cpu() - before < 50) return;
  }
}

/**
 * Each member connects and opens the document when the one before has synced. `opening` is the time for all, in ms.
 * @param {import("./editors.mjs").Editors} host @param {Group} group
 * @returns {Promise<{ editors: Editor[], opening: number }>}
 */
export async function openAll(host, group) {
  await untilIdle(await host.clock());
  const began = performance.now();
  const editors = await openInOrder(host, group);
  return { editors, opening: performance.now() - began };
}

/** @param {import("./editors.mjs").Editors} host @param {Group} group @returns {Promise<Editor[]>} */
async function openInOrder(host, { subject: { client, dist, urls }, members, separate, user }) {
  const shared = randomUUID();
  const editors = [];
  while (editors.length < members) {
    const editor = await host.create(dist);
    const url = urls[editors.length % urls.length];
    await editor.call("open", { client, url, name: separate ? randomUUID() : shared, timed: true, user });
    editors.push(editor);
  }
  return editors;
}

/**
 * Returns the CPU time, in ms, that one member takes to connect and open an empty document. It is the mean of several,
 * and includes their garbage collection, the other threads, and what follows just after the sync.
 * @param {import("./editors.mjs").Editors} host @param {Group} group
 */
export async function measureOpeningCpu(host, group) {
  const cpu = await host.clock();
  await untilIdle(cpu);
  const before = cpu();
  const editors = await openInOrder(host, { ...group, separate: true });
  await sleep(aftermath);
  const spent = cpu() - before;
  await closeAll(editors);
  return spent / group.members;
}

/** @param {Editor[]} editors */
export const closeAll = (editors) => Promise.all(editors.map(({ close }) => close()));

/**
 * Returns the time of `openAll`, after checking that an edit reaches all who share the document.
 * @param {import("./editors.mjs").Editors} host @param {Group} group
 */
export async function measureOpening(host, group) {
  const { editors, opening } = await openAll(host, group);
  await editors[0].call("type", { count: 1, pause: 0 });
  const readers = group.separate ? [editors[0]] : editors;
  await Promise.all(readers.map(({ call }) => call("settle", 1)));
  await closeAll(editors);
  return opening;
}

/**
 * Counts the WebSocket frames until all members have one document, and see each other. Counting takes time in this
 * process, so `measureOpening` does without it.
 * @param {import("./editors.mjs").Editors} host @param {Group} group
 */
export async function measureOpeningFrames(host, { subject, members }) {
  const counter = await countFrames(subject.urls[0]);
  try {
    const user = { name: "Somebody", color: "#30bced" };
    const editors = await openInOrder(host, { subject: { ...subject, urls: [counter.url] }, members, user });
    await Promise.all(editors.map(({ call }) => call("meet", members)));
    await sleep(frameTail);
    const counted = { ...counter.total };
    await closeAll(editors);
    return counted;
  } finally {
    counter.close();
  }
}
