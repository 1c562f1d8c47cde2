// Compares a HyrouteObject with a bare hibernating WebSocket object on workerd. Arguments select parts.
// --other CHECKOUT and --rounds N are for the part `peers`.
import assert from "node:assert/strict";
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { build, deploy, WebSocket } from "../../e2e/workerd/deployment.mjs";
import { freeAddress } from "../../internal/testbed/launcher.mjs";
import { median } from "../median.mjs";
import { comparePeers, cpuTime } from "./peers.mjs";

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

/** Returns a function that measures the isolate's megabytes, with its WebAssembly memory. */
async function memoryMeter(site, inspectorAddress) {
  const inspector = new WebSocket(`ws://${inspectorAddress}/main`);
  await once(inspector, "open");
  return async () => {
    const { wasm } = await status(site);
    inspector.send(JSON.stringify({ id: 1, method: "Runtime.getHeapUsage" }));
    const { usedSize, backingStorageSize, embedderHeapUsedSize } = JSON.parse(
      (await once(inspector, "message"))[0],
    ).result;
    return wasm.reduce((a, b) => a + b, usedSize + backingStorageSize + embedderHeapUsedSize) / 1e6;
  };
}

async function memory(site, me, inspectorAddress) {
  const count = 100;
  const measure = await memoryMeter(site, inspectorAddress);
  const empty = await measure();
  const report = async (label) => {
    const added = (await measure()) - empty;
    console.log(`${count} objects ${label}: ${added.toFixed(1)} MB, ${(added / count).toFixed(2)} MB each`);
  };
  await times(count, (i) => routed(me, i)());
  await report("after one message");
  for (let round = 0; round < 25; round++) await times(count * 32, (i) => routed(me, i % count)());
  await report("after 800 messages each");
  await sleep(hibernation);
  await report("hibernating");
}

/** The encrypted `request` of a plain Worker. */
async function calls(site, _, inspectorAddress) {
  const count = 200;
  const get = async (path) => (await fetch(`${site.workerUrl}/${path}`)).text();
  const backend = await site.client({ name: "backend" });
  const measure = await memoryMeter(site, inspectorAddress);
  const waiting = [];
  const stop = backend.on("message", (message) => void waiting.push(message));
  const answers = times(count, () => get("call"));
  while (waiting.length < count) await sleep(100);
  console.log(`the isolate with ${count} waiting calls: ${(await measure()).toFixed(1)} MB`);
  stop();
  backend.on("message", (message) => void message.reply("answer"));
  for (const message of waiting) void message.reply("answer");
  await answers;
  await compare("ms of CPU for a request", 5, async (i) => {
    const before = cpuTime(site.workerd);
    for (let n = 0; n < count; n++) await get(i === 0 ? "nothing" : "call");
    return (cpuTime(site.workerd) - before) / count / 1000;
  });
}

/** Runs a part on a deployment of its own. */
async function withSite(part) {
  const inspector = await freeAddress();
  const site = await deploy(worker, {
    workerdFlags: part === memory || part === calls ? [`--inspector-addr=${inspector}`] : [],
  });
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
  calls: () => withSite(calls),
  peers: () => comparePeers(Number(values.rounds ?? 5), values.other),
};
const chosen = positionals.length > 0 ? positionals : Object.keys(parts);
for (const name of chosen) assert.ok(parts[name], `the parts are ${Object.keys(parts)}`);
assert.ok(chosen.includes("peers") || !(values.other || values.rounds), "--other and --rounds need the part peers");
for (const name of chosen) await parts[name]();
