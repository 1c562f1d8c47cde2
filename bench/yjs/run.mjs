// Compares a stored Yjs document on hyroute and on Hocuspocus with SQLite, in turns, both with default settings.
//
//   node bench/yjs/run.mjs [--parts document,visits,cpu,opening,start,editors,copies,large] [--subjects NAMES] ...
//
// document  writes a document of --edits edits in a tab, and opens it --opens times
// visits    a tab opens a document over a long and a slow link, on a first and a repeated visit, --visits times each.
//           hyroute has two more pages: hyroute-static reads the document over HTTP, and hyroute-preloaded has it in
//           its HTML. --links gives the Mbit/s of the links to use.
// cpu       the CPU time of a client in this process for connecting and opening an empty document
// opening   --members clients in this process open one document, and as many separate ones. Frames are counted once.
// start     --editors tabs open one document, and type for ten seconds
// editors   --editors tabs type for --warm seconds, and then for --seconds, which are reported
// copies    clients in this process type for --seconds, so that the server makes all copies, after it has warmed up.
//           --rooms gives members:writers. With more writers the clients fall behind, and a server that sends in
//           batches would seem cheaper.
// large     the bytes that a document of 1 MB costs on a mobile link. Its editors type for --minutes, of which
//           --paced seconds are in real time. `--minutes 5 --paced 10` is a short run.
//
// All parts but the first two and the last report the samples of --runs runs together.
// The subjects are hocuspocus and hyroute; the release 0.9.0 in visits, opening, editors and large; and
// hyroute-cluster, which has three nodes, in editors.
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
import { measureOpening, measureOpeningCpu, measureOpeningFrames } from "./opening.mjs";
import { mean, quantile, report, reportOnce } from "./report.mjs";
import { startSubject, subjectNames, takesPart } from "./subjects.mjs";
import { editsPerSecond, measureTyping, warmUpServer } from "./typing.mjs";
import { linkShapes, preloadedPage, startVisitor, staticPage, textLength } from "./visits.mjs";

/** @typedef {import("./typing.mjs").Second} Second */
/** @typedef {Awaited<ReturnType<typeof measureTyping>>} Typing */
/** @typedef {import("./subjects.mjs").Subject} Subject */

const defaults = {
  parts: "document,visits,cpu,opening,start,editors,copies,large",
  subjects: subjectNames.join(),
  dist: fileURLToPath(new URL("../../web/dist", import.meta.url)),
  edits: 100_000,
  opens: 9,
  visits: 7,
  links: linkShapes.map(({ megabits }) => megabits).join(),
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
const dist = resolve(values.dist);
/** Those of the current part. @type {Subject[]} */
let subjects = [];
const numeric = ["edits", "opens", "visits", "members", "editors", "runs", "warm", "seconds"];
const [edits, opens, visits, members, editors, runs, warm, seconds] = numeric.map((name) => count(name, values[name]));
const [minutes, paced] = ["minutes", "paced"].map((name) => count(name, values[name]));
const rooms = values.rooms.split(",").map((room) => room.split(":").map((text) => count("rooms", text)));
const editsPerSample = 2500;
const firstSeconds = 10;
// In the part `copies`, the servers are warm already, and only the last opening has to be over.
const leadSeconds = 4;

/** @param {string} option */
const listed = (option) => values[option].split(",");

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

/** @type {<T>(round: number, measure: (subject: Subject) => Promise<T>, all?: Subject[]) => Promise<Map<string, T>>} */
async function inTurns(round, measure, all = subjects) {
  const results = new Map(all.map(({ name }) => [name, undefined]));
  for (const subject of round % 2 ? all.toReversed() : all) results.set(subject.name, await measure(subject));
  return results;
}

/** @type {<T>(measure: (one: Subject) => Promise<T>, times?: number, all?: Subject[]) => Promise<Map<string, T[]>>} */
async function inRuns(measure, times = runs, all = subjects) {
  const results = new Map(all.map(({ name }) => [name, []]));
  for (let run = 0; run < times; run++) {
    for (const [name, result] of await inTurns(run, measure, all)) results.get(name).push(result);
  }
  return results;
}

/** @type {<T, U>(results: Map<string, T>, pick: (result: T) => U) => Map<string, U>} */
const select = (results, pick) => new Map([...results].map(([subject, result]) => [subject, pick(result)]));

/** @type {<T>(use: (tabs: import("./editors.mjs").Editors) => Promise<T>) => Promise<T>} */
async function withBrowser(use) {
  const tabs = await inTabs();
  return use(tabs).finally(tabs.close);
}

/** @param {import("./editors.mjs").Editors} tabs @param {Subject} subject */
async function openLarge(tabs, { client, dist, urls }) {
  const editor = await tabs.create(dist);
  const opened = await editor.call("open", { client, url: urls[0], name: `large-${client}` });
  return { ...editor, opened };
}

/** Writes the large document, prints what is stored, and returns the length of its text. */
async function writeDocument(tabs, subject) {
  const editor = await openLarge(tabs, subject);
  let written;
  let peak = 0;
  for (let left = edits; left > 0; left -= editsPerSample) {
    written = await editor.call("write", Math.min(left, editsPerSample));
    if (subject.logBytes) peak = Math.max(peak, (await subject.logBytes()) / written.stateBytes);
  }
  await editor.close();
  await sleep(1000); // Hocuspocus stores and unloads a document after its last editor has left.
  const bytes = (count) => `${count} B (${(count / written.stateBytes).toFixed(2)})`;
  const log = subject.logBytes ? `, log ${bytes(await subject.logBytes())}, at most ${peak.toFixed(2)} on the way` : "";
  console.log(`  ${subject.name}: encoded state ${written.stateBytes} B${log}, files ${bytes(subject.diskBytes())}`);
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
      assert.equal(opened.length, lengths.get(subject.name));
      openings.get(subject.name).push(opened);
    });
  }
  report(openings, {
    "open when connected, ms": (samples) => median(samples.map(({ loading }) => loading)),
    "connect and open in a new page, ms": (samples) => median(samples.map(({ total }) => total)),
  });
}

async function compareVisits() {
  const authors = inThisProcess(folder);
  const visitor = await startVisitor(mkdtempSync(join(folder, "profile-")));
  const hyroute = subjects.find(({ name }) => name === "hyroute");
  const more = hyroute ? [staticPage, preloadedPage].map((script) => ({ ...hyroute, name: script, script })) : [];
  const measureOn = (link) => (page) => visitor.measure(authors, page, link);
  try {
    await inTurns(0, measureOn(linkShapes[0])); // lets the browser finish its own start
    for (const link of linkShapes.filter(({ megabits }) => listed("links").includes(`${megabits}`))) {
      reportVisits(link, await inRuns(measureOn(link), visits, [...subjects, ...more]));
    }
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
  const clients = inThisProcess(folder);
  const measure = (subject) => measureOpeningCpu(clients, { subject, members });
  await inTurns(0, measure); // compiles the code
  const results = await inRuns(measure);
  console.log(`A client in Node.js connects and opens an empty document, ${members} times in each run`);
  report(results, { "the client's CPU, median ms": median });
}

async function compareOpenings() {
  const clients = inThisProcess(folder);
  const open = (subject, options) => measureOpening(clients, { subject, members, ...options });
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
  const counts = await inTurns(0, (subject) => measureOpeningFrames(clients, { subject, members }));
  reportOnce(select(counts, ({ frames, bytes }) => ({ "one document, frames": frames, "the same, kB": bytes / 1000 })));
}

/**
 * @param {import("./editors.mjs").Editors} host
 * @param {(subject: Subject) => Omit<import("./typing.mjs").Plan, "subject">} plan
 */
const typeInRuns = (host, plan) => inRuns((subject) => measureTyping(host, { subject, ...plan(subject) }));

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
  const results = await typeInRuns(tabs, (subject) => ({ ...plan, direct: subject.direct }));
  reportTyping(`${editors} tabs after ${warm} s, in which all write`, results);
}

async function compareCopies() {
  const clients = inThisProcess(folder);
  await inTurns(0, (subject) => warmUpServer(clients, subject));
  for (const [members, writers = members] of rooms) {
    assert.ok(members > 1 && writers <= members, "--rooms needs two members or more, and no more writers than members");
    const results = await typeInRuns(clients, () => ({ members, writers, warm: leadSeconds, seconds }));
    reportTyping(`${members} members in Node.js, of which ${writers} write`, results);
  }
}

async function compareLarge() {
  const results = await inTurns(0, async ({ client, dist, urls }) => {
    const script = await importWithClient(dist, folder, "large-member.js");
    return measureLarge(script, { client, url: urls[0], minutes, paced });
  });
  console.log(`A document of 1 MB at 1.6 and 0.75 Mbit/s and 150 ms; three editors type for ${minutes} minutes`);
  reportOnce(results);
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
const choices = { parts: Object.keys(parts), subjects: subjectNames, links: defaults.links.split(",") };
for (const [option, known] of Object.entries(choices)) {
  for (const value of listed(option)) {
    assert.ok(known.includes(value), `--${option} takes ${known.join(", ")}, not "${value}"`);
  }
}
const folder = mkdtempSync(join(tmpdir(), "bench-yjs-"));
try {
  for (const part of listed("parts")) {
    subjects = [];
    try {
      for (const name of listed("subjects").filter((name) => takesPart(name, part))) {
        subjects.push(await startSubject(name, dist, mkdtempSync(join(folder, "data-"))));
      }
      if (subjects.length > 0) await parts[part]();
    } finally {
      await Promise.all(subjects.map(({ stop }) => stop()));
    }
  }
} finally {
  rmSync(folder, { recursive: true });
}
