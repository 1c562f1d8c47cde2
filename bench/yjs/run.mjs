// Compares a stored Yjs document on hyroute and on Hocuspocus with SQLite, in turns, both with default settings.
//
//   node bench/yjs/run.mjs [--parts document,visits,cpu,opening,start,editors,copies,large] [--subjects NAMES] ...
//
// document  writes a document of --edits edits in a tab, and opens it --opens times
// visits    a tab opens a document over a long and a slow link, on a first and a repeated visit, --visits times each.
//           hyroute has a second page, hyroute-preloaded, with the document in its HTML.
// cpu       the CPU time of a client in this process for connecting and opening an empty document
// opening   --members clients in this process open one document, and as many separate ones
// start     --editors tabs open one document, and type for ten seconds
// editors   --editors tabs type for --warm seconds, and then for --seconds, which are reported
// copies    clients in this process type for --seconds, so that the server makes all copies, after it has warmed up.
//           --rooms gives members:writers. With more writers the clients fall behind, and a server that sends in
//           batches would seem cheaper.
// large     the bytes that a document of 1 MB costs on a mobile link. Its editors type for --minutes, of which
//           --paced seconds are in real time. `--minutes 5 --paced 10` is a short run.
//
// All parts but the first two and the last report the samples of --runs runs together.
// The subjects are hocuspocus and hyroute. A third, hyroute-relay, has `directLimit: 0` and no page for `visits`.
// --dist is another build's web/dist, and $HYROUTE its command.
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { median } from "../median.mjs";
import { importWithClient, inTabs, inThisProcess } from "./editors.mjs";
import { measureLarge } from "./large.mjs";
import { measureOpening, measureOpeningCpu } from "./opening.mjs";
import { mean, quantile, report } from "./report.mjs";
import { startHocuspocus, startHyroute } from "./servers.mjs";
import { editsPerSecond, measureTyping, warmUpServer } from "./typing.mjs";
import { linkShapes, preloadedPage, startVisitor, textLength } from "./visits.mjs";

/** @typedef {import("./typing.mjs").Second} Second */
/** @typedef {Awaited<ReturnType<typeof measureTyping>>} Typing */

const defaults = {
  parts: "document,visits,cpu,opening,start,editors,copies,large",
  subjects: "hocuspocus,hyroute",
  dist: fileURLToPath(new URL("../../web/dist", import.meta.url)),
  edits: 100_000,
  opens: 9,
  visits: 7,
  members: 100,
  editors: 10,
  rooms: "10:10,100:3",
  runs: 3,
  warm: 20,
  seconds: 15, // an editor renews its awareness state once in this time
  minutes: 60,
  paced: 30,
};
const options = Object.entries(defaults).map(([name, value]) => [name, { type: "string", default: `${value}` }]);
const { values } = parseArgs({ options: Object.fromEntries(options) });
const [dist, subjects] = [resolve(values.dist), values.subjects.split(",")];
const numeric = ["edits", "opens", "visits", "members", "editors", "runs", "warm", "seconds"];
const [edits, opens, visits, members, editors, runs, warm, seconds] = numeric.map((name) => count(name, values[name]));
const [minutes, paced] = ["minutes", "paced"].map((name) => count(name, values[name]));
const rooms = values.rooms.split(",").map((room) => room.split(":").map((text) => count("rooms", text)));
const editsPerSample = 2500;
const firstSeconds = 10;
// In the part `copies`, the servers are warm already, and only the last opening has to be over.
const leadSeconds = 4;

/** @param {string} name @param {string} text */
function count(name, text) {
  assert.match(text, /^[1-9]\d*$/, `--${name} must be a positive integer, not "${text}"`);
  return Number(text);
}

/** @type {(fraction: number) => (samples: Second[]) => number} */
const delay = (fraction) => (samples) =>
  quantile(
    samples.flatMap(({ delays }) => delays),
    fraction,
  );

/** @type {import("./report.mjs").Figures<Second>} */
const typingFigures = {
  "an edit reaches another editor, median ms": delay(0.5),
  "the same, 99th percentile": delay(0.99),
  "CPU of all editors, ms per edit": (samples) => mean(samples.map(({ editorCpu }) => editorCpu)),
  "server CPU, ms per second": (samples) => mean(samples.map(({ serverCpu }) => serverCpu)),
};

/** @type {<T>(round: number, measure: (subject: string) => Promise<T>, names?: string[]) => Promise<Map<string, T>>} */
async function inTurns(round, measure, names = subjects) {
  const results = new Map(names.map((subject) => [subject, undefined]));
  for (const subject of round % 2 ? names.toReversed() : names) results.set(subject, await measure(subject));
  return results;
}

/** @type {<T>(measure: (name: string) => Promise<T>, times?: number, names?: string[]) => Promise<Map<string, T[]>>} */
async function inRuns(measure, times = runs, names = subjects) {
  const results = new Map(names.map((subject) => [subject, []]));
  for (let run = 0; run < times; run++) {
    for (const [subject, result] of await inTurns(run, measure, names)) results.get(subject).push(result);
  }
  return results;
}

/** @type {<T, U>(results: Map<string, T>, pick: (result: T) => U) => Map<string, U>} */
const select = (results, pick) => new Map([...results].map(([subject, result]) => [subject, pick(result)]));

/** @type {<T>(use: (tabs: import("./editors.mjs").Editors) => Promise<T>) => Promise<T>} */
async function withBrowser(use) {
  const tabs = await inTabs(dist);
  return use(tabs).finally(tabs.close);
}

/** @param {import("./editors.mjs").Editors} tabs @param {string} subject */
async function openLarge(tabs, subject) {
  const editor = await tabs.create();
  const opened = await editor.call("open", { subject, url: servers[subject].url, name: `large-${subject}` });
  return { ...editor, opened };
}

/** Writes the large document, prints what is stored, and returns the length of its text. */
async function writeDocument(tabs, subject) {
  const server = servers[subject];
  const editor = await openLarge(tabs, subject);
  let written;
  let peak = 0;
  for (let left = edits; left > 0; left -= editsPerSample) {
    written = await editor.call("write", Math.min(left, editsPerSample));
    if (server.logBytes) peak = Math.max(peak, (await server.logBytes()) / written.stateBytes);
  }
  await editor.close();
  await sleep(1000); // Hocuspocus stores and unloads a document after its last editor has left.
  const bytes = (count) => `${count} B (${(count / written.stateBytes).toFixed(2)})`;
  const log = server.logBytes ? `, log ${bytes(await server.logBytes())}, at most ${peak.toFixed(2)} on the way` : "";
  console.log(`  ${subject}: encoded state ${written.stateBytes} B${log}, files ${bytes(server.diskBytes())}`);
  return written.length;
}

/** @param {import("./editors.mjs").Editors} tabs */
async function compareDocuments(tabs) {
  console.log(`A document of ${edits} edits`);
  const lengths = await inTurns(0, (subject) => writeDocument(tabs, subject));
  const openings = select(lengths, () => []);
  for (let round = 0; round < opens; round++) {
    await inTurns(round, async (subject) => {
      const { opened, close } = await openLarge(tabs, subject);
      await close();
      assert.equal(opened.length, lengths.get(subject));
      openings.get(subject).push(opened);
    });
  }
  report(openings, {
    "open when connected, ms": (samples) => median(samples.map(({ loading }) => loading)),
    "connect and open in a new page, ms": (samples) => median(samples.map(({ total }) => total)),
  });
}

async function compareVisits() {
  assert.ok(!subjects.includes("hyroute-relay"), "the part visits has no page for hyroute-relay");
  const authors = await inThisProcess(dist, folder);
  const visitor = await startVisitor(dist, mkdtempSync(join(folder, "profile-")));
  const pages = subjects.includes("hyroute") ? [...subjects, preloadedPage] : subjects;
  const measureOn = (link) => (page) => visitor.measure(authors, page, (servers[page] ?? hyroute).url, link);
  try {
    await inTurns(0, measureOn(linkShapes[0])); // lets the browser finish its own start
    for (const link of linkShapes) reportVisits(link, await inRuns(measureOn(link), visits, pages));
  } finally {
    await visitor.close();
  }
}

/**
 * @param {{ roundTrip: number, megabits: number }} link
 * @param {Map<string, import("./visits.mjs").Visits[]>} results
 */
function reportVisits({ roundTrip, megabits }, results) {
  const link = `${roundTrip} ms and ${megabits} Mbit/s`;
  console.log(`A tab opens a document of ${textLength} letters with one other member, at ${link}`);
  for (const kind of ["repeated", "first"]) {
    const at = (moment) => (samples) => median(samples.map((sample) => sample[kind][moment]));
    report(results, {
      [`${kind} visit: the script runs, median ms`]: at("script"),
      [`${kind} visit: the text is shown`]: at("shown"),
      [`${kind} visit: synced`]: at("synced"),
    });
  }
}

async function compareCpu() {
  const clients = await inThisProcess(dist, folder);
  const measure = (subject) => measureOpeningCpu(clients, { subject, server: servers[subject], members });
  await inTurns(0, measure); // compiles the code
  const results = await inRuns(measure);
  console.log(`A client in Node.js connects and opens an empty document, ${members} times in each run`);
  report(results, { "the client's CPU, median ms": median });
}

async function compareOpenings() {
  const clients = await inThisProcess(dist, folder);
  const open = (subject, options) =>
    measureOpening(clients, { subject, server: servers[subject], members, ...options });
  await inTurns(0, (subject) => open(subject, { members: Math.ceil(members / 4) })); // compiles the code
  const results = await inRuns(async (subject) => ({
    separate: await open(subject, { separate: true }),
    shared: await open(subject, { separate: false }),
  }));
  console.log(`${members} members in Node.js connect and open a document, one after another`);
  report(results, {
    "separate documents, median ms": (samples) => median(samples.map(({ separate }) => separate)),
    "one document, median ms": (samples) => median(samples.map(({ shared }) => shared)),
  });
}

/**
 * @param {import("./editors.mjs").Editors} host
 * @param {(subject: string) => Omit<import("./typing.mjs").Plan, "subject" | "server">} plan
 */
const typeInRuns = (host, plan) =>
  inRuns((subject) => measureTyping(host, { subject, server: servers[subject], ...plan(subject) }));

/** @param {string} title @param {Map<string, Typing[]>} results */
function reportTyping(title, results) {
  console.log(`${title}; a writer makes ${editsPerSecond} edits a second`);
  const samples = select(results, (typings) => typings.flatMap(({ reported }) => reported));
  report(samples, typingFigures);
}

/** @param {import("./editors.mjs").Editors} tabs */
async function compareStarts(tabs) {
  const results = await typeInRuns(tabs, () => ({
    members: editors,
    writers: editors,
    warm: 0,
    seconds: firstSeconds,
  }));
  console.log(`${editors} new tabs open one document, one after another`);
  report(results, { "all have synced, median ms": (samples) => median(samples.map(({ opening }) => opening)) });
  reportTyping(`Their first ${firstSeconds} s, in which all write`, results);
}

/** @param {import("./editors.mjs").Editors} tabs */
async function compareEditors(tabs) {
  const plan = { members: editors, writers: editors, warm, seconds };
  const results = await typeInRuns(tabs, (subject) => ({ ...plan, direct: subject === "hyroute" }));
  reportTyping(`${editors} tabs after ${warm} s, in which all write`, results);
}

async function compareCopies() {
  const clients = await inThisProcess(dist, folder);
  await inTurns(0, (subject) => warmUpServer(clients, { subject, server: servers[subject] }));
  for (const [members, writers = members] of rooms) {
    assert.ok(members > 1 && writers <= members, "--rooms needs two members or more, and no more writers than members");
    const results = await typeInRuns(clients, () => ({ members, writers, warm: leadSeconds, seconds }));
    reportTyping(`${members} members in Node.js, of which ${writers} write`, results);
  }
}

async function compareLarge() {
  const script = await importWithClient(dist, folder, "large-member.js");
  const results = await inTurns(0, (subject) =>
    measureLarge(script, { subject, url: servers[subject].url, minutes, paced }),
  );
  console.log(`A document of 1 MB at 1.6 and 0.75 Mbit/s and 150 ms; three editors type for ${minutes} minutes`);
  const [base] = results.values();
  for (const name of Object.keys(base)) {
    const cells = [...results].map(([subject, figures]) => {
      const cell = `${subject} ${figures[name].toFixed(1)}`;
      return figures === base || base[name] === 0 ? cell : `${cell} (ratio ${(figures[name] / base[name]).toFixed(2)})`;
    });
    console.log(`  ${name}: ${cells.join(", ")}`);
  }
}

const parts = {
  document: () => withBrowser(compareDocuments),
  visits: compareVisits,
  cpu: compareCpu,
  opening: compareOpenings,
  start: () => withBrowser(compareStarts),
  editors: () => withBrowser(compareEditors),
  copies: compareCopies,
  large: compareLarge,
};
const folder = mkdtempSync(join(tmpdir(), "bench-yjs-"));
const [hocuspocus, hyroute] = await Promise.all(
  [startHocuspocus, startHyroute].map((start) => start(mkdtempSync(join(folder, "data-")))),
);
const servers = { hocuspocus, hyroute, "hyroute-relay": hyroute };
try {
  for (const [name, known] of Object.entries({ parts, subjects: servers })) {
    for (const value of values[name].split(",")) {
      assert.ok(Object.hasOwn(known, value), `--${name} takes ${Object.keys(known).join(", ")}, not "${value}"`);
    }
  }
  for (const part of values.parts.split(",")) await parts[part]();
} finally {
  await Promise.all([hocuspocus.stop(), hyroute.stop()]);
  rmSync(folder, { recursive: true });
}
