// What a request costs an object with few peers and with many: workerd's CPU time, and the rows and bytes written.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { build, deploy } from "../../e2e/workerd/deployment.mjs";
import { poll } from "../../e2e/workerd/partner.mjs";
import { median } from "../median.mjs";

/** @typedef {{ cpu: number, rows: number, bytes: number }} Cost CPU time is in µs */

const payload = "x".repeat(200);
const patient = { deadline: 120_000, timeout: 120_000 };
const requestsInTurn = 500;
// An object commits a received acknowledgement after a second, and that counts for the turn that caused it.
const settleTime = 1300;
const microsecondsInTick = 10_000;
const objects = [
  { label: "5 peers", name: "object-few", peers: 5 },
  { label: "100 peers", name: "object-many", peers: 100 },
  { label: "100 peers in its room", name: "object-room", peers: 100 },
];

/** @returns {Promise<Cost>} since workerd's start */
async function totals(site) {
  const written = await (await fetch(site.workerUrl, { headers: { connection: "close" } })).json();
  return { ...written, cpu: cpuTime(site.workerd) };
}

/** In µs since the program's start. @param {{ child: { pid: number } }} program @returns {number} */
export function cpuTime({ child }) {
  const fields = readFileSync(`/proc/${child.pid}/stat`, "utf8").split(") ")[1].split(" ");
  const [user, system] = fields.slice(11, 13).map(Number);
  return (user + system) * microsecondsInTick;
}

/** One object and its peers. */
class Subject {
  /** @type {Cost[]} for one request, in each round */
  turns = [];

  constructor(site, clients, { label, name, peers }) {
    Object.assign(this, { site, label, address: `hyperty://localhost/${name}`, peers: clients.slice(0, peers) });
  }

  async ask(count) {
    for (let i = 0; i < count; i++) {
      const { value } = await this.peers[i % this.peers.length].request(this.address, payload, patient);
      assert.equal(value, payload);
    }
    await sleep(settleTime);
  }

  async takeTurn() {
    await this.ask(100); // the object may have hibernated during the other turns
    const before = await totals(this.site);
    await this.ask(requestsInTurn);
    const after = await totals(this.site);
    const each = (key) => (after[key] - before[key]) / requestsInTurn;
    this.turns.push({ cpu: each("cpu"), rows: each("rows"), bytes: each("bytes") });
  }

  /** @param {keyof Cost} key */
  mean(key) {
    return this.turns.reduce((sum, turn) => sum + turn[key], 0) / this.turns.length;
  }
}

/** @returns {Promise<Subject[]>} */
async function prepare(site) {
  const clients = await Promise.all(Array.from({ length: 100 }, () => site.client()));
  const join = (me, i) => me.join("hall", { state: { name: `member ${i}` }, directLimit: 0, deadline: 120_000 });
  await Promise.all(clients.map(join));
  const subjects = objects.map((object) => new Subject(site, clients, object));
  const countMembers = async () => (await clients[0].request(subjects.at(-1).address, "members", patient)).value;
  await poll(async () => (await countMembers()) === clients.length);
  for (const subject of subjects) await subject.ask(requestsInTurn);
  return subjects;
}

/** @param {string} title @param {Subject[]} subjects the first is the base of the ratios */
function print(title, subjects) {
  console.log(`\n| ${title} | workerd, µs | Over 5 peers | Rows | kB |\n|---|---|---|---|---|`);
  for (const subject of subjects) {
    const ratios = subject.turns.map(({ cpu }, round) => cpu / subjects[0].turns[round].cpu);
    const [middle, low, high] = [median(ratios), Math.min(...ratios), Math.max(...ratios)].map((r) => r.toFixed(2));
    const cells = [
      subject.label,
      median(subject.turns.map(({ cpu }) => cpu)).toFixed(0),
      subject === subjects[0] ? "" : `${middle} (${low} to ${high})`,
      subject.mean("rows").toFixed(2),
      (subject.mean("bytes") / 1000).toFixed(1),
    ];
    console.log(`| ${cells.join(" | ")} |`);
  }
}

/** @param {number} rounds @param {string} [other] a built checkout whose package is measured too */
export async function comparePeers(rounds, other) {
  assert.ok(Number.isInteger(rounds) && rounds > 0, "--rounds must be a positive whole number");
  const dists = new Map([["For one request", undefined]]);
  if (other) dists.set("The other checkout", resolve(other, "web/dist"));
  const bundles = [...dists].map(([title, dist]) => [title, build("e2e/workerd/metered.wrangler.json", dist)]);
  const sites = [];
  const tables = new Map();
  try {
    for (const [title, bundled] of bundles) {
      sites.push(await deploy(bundled));
      tables.set(title, await prepare(sites.at(-1)));
    }
    const order = [...tables.values()].flat();
    for (let round = 0; round < rounds; round++) {
      for (const subject of order) await subject.takeTurn();
      order.reverse();
    }
    for (const [title, subjects] of tables) print(title, subjects);
  } finally {
    for (const site of sites) await site.stop();
  }
}
