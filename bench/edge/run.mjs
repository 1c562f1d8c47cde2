// Compares a HyrouteObject with a bare hibernating WebSocket object on workerd. Arguments select parts.
// --other CHECKOUT and --rounds N are for the part `peers`.
import assert from "node:assert/strict";
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { build, deploy, WebSocket } from "../../e2e/workerd/deployment.mjs";
import { freeAddress } from "../../internal/testbed/launcher.mjs";
import { median } from "../median.mjs";
import { comparePeers } from "./peers.mjs";

const payload = "x".repeat(100);
const hibernation = 14_000;
const worker = build("bench/edge/wrangler.json");
const times = (length, make) => Promise.all(Array.from({ length }, (_, i) => make(i)));
const status = async (site) => (await fetch(site.workerUrl, { headers: { connection: "close" } })).json();

/** @typedef {() => Promise<unknown>} Send resolves when the object has confirmed that the message is stored */

/** @returns {Promise<Send>} */
async function bare(site, name) {
  const socket = new WebSocket(`${site.workerUrl}/${name}`);
  const waiting = [];
  await once(
    socket.on("message", () => waiting.shift()()),
    "open",
  );
  return () => {
    socket.send(payload);
    return new Promise((resolve) => waiting.push(resolve));
  };
}

/** @returns {Send} */
function routed(me, name) {
  return () => me.send(`hyperty://localhost/object-${name}`, payload);
}

/** Messages a second. @param {Send} send */
async function throughput(send, inFlight, duration = 1000) {
  const start = performance.now();
  let count = 0;
  await times(inFlight, async () => {
    for (; performance.now() < start + duration; count++) await send();
  });
  return (1000 * count) / (performance.now() - start);
}

/** Measures both in turn, and prints the medians. */
async function compare(label, rounds, measure) {
  const results = [[], []];
  for (let round = 0; round < rounds; round++) for (const i of [0, 1]) results[i].push(await measure(i, round));
  const [base, ours] = results.map(median);
  console.log(`${label}: bare ${base.toFixed(1)}, hyroute ${ours.toFixed(1)}, ratio ${(ours / base).toFixed(2)}`);
}

async function rate(site, me) {
  const sends = [await bare(site, "rate"), routed(me, "rate")];
  for (const send of sends) await throughput(send, 16, 2000);
  for (const inFlight of [256, 16, 1]) {
    await compare(`messages/s, ${inFlight} in flight`, 9, (i) => throughput(sends[i], inFlight, 400));
  }
  const peers = [
    await times(100, () => bare(site, "rate")),
    await times(100, async () => routed(await site.client({ encryption: "off" }), "rate")),
  ];
  const together = async (i) =>
    (await Promise.all(peers[i].map((send) => throughput(send, 1)))).reduce((a, b) => a + b);
  await compare("messages/s, 100 senders with 1 in flight each", 3, together);
}

async function wake(site, me) {
  const count = 15;
  const sends = [await times(count, (i) => bare(site, i)), await times(count, (i) => routed(me, i))];
  for (const send of sends.flat()) await send();
  await sleep(hibernation);
  await compare("ms to wake and confirm", count, async (i, round) => {
    await sleep(50);
    const start = performance.now();
    await sends[i][round]();
    return performance.now() - start;
  });
  assert.equal((await status(site)).constructed, 4 * count, "not every object had hibernated");
}

async function memory(site, me, inspectorAddress) {
  const count = 25;
  const inspector = new WebSocket(`ws://${inspectorAddress}/main`);
  await once(inspector, "open");
  const measure = async () => {
    const { wasm } = await status(site);
    inspector.send(JSON.stringify({ id: 1, method: "Runtime.getHeapUsage" }));
    const { usedSize, backingStorageSize, embedderHeapUsedSize } = JSON.parse(
      (await once(inspector, "message"))[0],
    ).result;
    const bytes = wasm.reduce((a, b) => a + b, usedSize + backingStorageSize + embedderHeapUsedSize);
    return { instances: wasm.length, megabytes: bytes / 1e6 };
  };
  const empty = await measure();
  const report = async (label) => {
    const { instances, megabytes } = await measure();
    const each = (megabytes - empty.megabytes) / count;
    const fit = instances === count ? `, ${Math.floor((128 - empty.megabytes) / each)} fit in 128 MB` : "";
    console.log(`${count} objects ${label}: ${instances} module instances, ${each.toFixed(2)} MB each${fit}`);
  };
  await times(count, (i) => routed(me, i)());
  await report("after one message");
  for (let round = 0; round < 300; round++) await times(count * 32, (i) => routed(me, i % count)());
  await report("after 9,600 messages each");
  await sleep(hibernation);
  await report("hibernating");
}

/** Runs a part on a deployment of its own. */
async function withSite(part) {
  const inspector = await freeAddress();
  const site = await deploy(worker, { workerdFlags: part === memory ? [`--inspector-addr=${inspector}`] : [] });
  try {
    await part(site, await site.client({ encryption: "off" }), inspector);
  } finally {
    await site.stop();
  }
}

const { values, positionals } = parseArgs({
  options: { other: { type: "string" }, rounds: { type: "string" } },
  allowPositionals: true,
});
const parts = {
  rate: () => withSite(rate),
  wake: () => withSite(wake),
  memory: () => withSite(memory),
  peers: () => comparePeers(Number(values.rounds ?? 5), values.other),
};
const chosen = positionals.length > 0 ? positionals : Object.keys(parts);
for (const name of chosen) assert.ok(parts[name], `the parts are ${Object.keys(parts)}`);
assert.ok(chosen.includes("peers") || !(values.other || values.rounds), "--other and --rounds need the part peers");
for (const name of chosen) await parts[name]();
