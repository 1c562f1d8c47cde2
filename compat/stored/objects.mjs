// The storage of Durable Objects whose workerd was killed, with the data folder of their node and the store of a peer.
import assert from "node:assert/strict";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { bundle, configure, workerdProgram } from "../../e2e/workerd/bundle.mjs";
import { freeAddress, Program } from "../../internal/testbed/launcher.mjs";
import { ageOf, noteAgeAsClockStep, redate, rewindClock } from "./age.mjs";
import { current } from "./build.mjs";
import { callAPI, poll } from "./content/site.mjs";
import { connectStored, copyAsCrashed } from "./file-store.mjs";
import { newFolder } from "./fixture.mjs";
import { collect } from "./pair.mjs";

const secret = "a secret that only these tests use";
const options = { deadline: 600_000 };
const earlier = ["text", { json: [1, 2] }, "x".repeat(150_000), ...Array(20).keys()];
const whileDown = ["while", "it was down"];
const later = ["after", "the upgrade"];
// Their sessions take over 8 kB, from which an object writes its changes, and not its whole state.
const bystanders = 24;
const addressOf = (name) => `hyperty://localhost/object-${name}`;

const bundles = new Map();

/** Prepares a durable node, and the worker that it dials. */
async function deploy(build, data, nodeFlags) {
  const config = fileURLToPath(new URL("worker/wrangler.json", import.meta.url));
  if (!bundles.has(build)) bundles.set(build, bundle(config, newFolder(), build.dist));
  const [address, listen, folder] = [await freeAddress(), await freeAddress(), newFolder()];
  const workers = [{ names: ["object-*"], url: `http://${address}`, secret }];
  const node = await build.node(["--listen", listen, "--data", data, ...nodeFlags], { workers });
  const startWorker = (vars) => {
    const all = { HYROUTE_URL: `ws://${listen}/ws`, HYROUTE_SECRET: secret, ...vars };
    const flags = [`--socket-addr=http=${address}`, "--control-fd=3", "--verbose"];
    const command = [workerdProgram, "serve", configure(bundles.get(build), folder, all), ...flags];
    return new Program(command, { ready: /"listen"/, stdio: Array(4).fill("pipe") }).start();
  };
  return { node, startWorker, workerUrl: `http://${address}` };
}

/** @type {(node: import("../../internal/testbed/launcher.mjs").Node) => Promise<string[]>} */
const listeningAt = async (node) => (await callAPI(node, "GET objects")).body.objects.map(({ name }) => name);

/** @param {import("./build.mjs").Build} build @param {import("./fixture.mjs").Fixture} fixture */
export async function record(build, { version, folder, facts }) {
  const flags = version.isAtLeast("0.9.0") ? ["--api"] : [];
  const { node, startWorker, workerUrl } = await deploy(build, join(folder, "data"), flags);
  const [worker] = await Promise.all([startWorker(), node.start()]);
  const names = ["echo"];
  const visitor = await build.connect(node.url);
  if (version.isAtLeast("0.8.0")) {
    names.push("listening", "talking");
    facts.member = (await visitor.request(addressOf("listening"), "member")).value;
    await visitor.send(addressOf("talking"), { say: "a word" });
    await collect(1, (add) => visitor.queue("seen").consume(add));
    const list = join(folder, "data/hyroute.objects");
    await poll(() => existsSync(list) && /listening.*talking/s.test(readFileSync(list, "utf8")));
  }
  if (version.isAtLeast("0.9.0")) {
    names.push("removed");
    await visitor.request(addressOf("removed"), "member");
    await poll(async () => (await listeningAt(node)).includes("object-removed"));
    assert.equal((await callAPI(node, "DELETE objects/object-removed")).status, 200);
  }
  for (let i = 0; i < bystanders; i++) await (await build.connect(node.url)).request(addressOf("echo"), "member");

  // The echoes stay pending, because the peer does not listen.
  const store = newFolder();
  const peer = await connectStored(build, node.url, store);
  await Promise.all(earlier.map((value) => peer.send(addressOf("echo"), value, options)));
  await visitor.request(addressOf("echo"), "member"); // its answer follows the write of the last echo
  await worker.kill();
  if (facts.member) await visitor.topic("prices").publish("a price while it was down");
  await node.kill();
  for (const value of whileDown) peer.send(addressOf("echo"), value, options).catch(() => undefined);
  await peer.stats();
  await copyAsCrashed(store, join(folder, "peer"));
  facts.recordedAt = Date.now();

  const inspector = await startWorker({ INSPECTING: "yes" });
  const objects = await Promise.all(names.map(async (name) => (await fetch(`${workerUrl}/object-${name}`)).json()));
  writeFileSync(join(folder, "objects.json"), JSON.stringify(objects));
  await inspector.kill();
}

/** The recorded rows by the objects' IDs, as if they were written a second ago. */
function redatedObjects(fixture) {
  const age = ageOf(fixture);
  const move = ({ key, part, hex }) =>
    key === "key" || part > 0
      ? { key, part, hex }
      : { key, part, hex: redate(Buffer.from(hex, "hex"), fixture, age).toString("hex") };
  const objects = JSON.parse(readFileSync(join(fixture.folder, "objects.json"), "utf8"));
  return Object.fromEntries(objects.map(({ id, schema, rows }) => [id, { schema, rows: rows.map(move) }]));
}

/** @param {import("node:test").TestContext} t @param {import("./fixture.mjs").Fixture} fixture */
export async function open(t, fixture) {
  const data = join(fixture.folder, "data");
  const { node, startWorker } = await deploy(current, data, ["--api"]);
  const worker = await startWorker({ RECORDED: JSON.stringify(redatedObjects(fixture)) });
  const runtimes = [];
  t.after(async () => {
    await Promise.all(runtimes.map((me) => me.close()));
    await Promise.all([worker.kill(), node.kill()]);
  });
  noteAgeAsClockStep(data, fixture);
  await node.start();
  rewindClock(t, fixture);

  const peer = await connectStored(current, node.url, join(fixture.folder, "peer"));
  runtimes.push(peer);
  const losses = [];
  for (const name of ["reset", "gap"]) peer.on(name, () => losses.push(name));
  const all = [...earlier, ...whileDown, ...later];
  const echoes = [];
  const echoed = new Promise((done) => {
    peer.on("message", ({ value }) => {
      echoes.push(value);
      if (value === all.at(-1)) done();
    });
  });
  await Promise.all([echoed, ...later.map((value) => peer.send(addressOf("echo"), value, options))]);
  assert.deepEqual({ echoes, losses }, { echoes: all, losses: [] });

  if (fixture.version.isAtLeast("0.8.0")) await checkListening(peer, fixture.facts.member);
  if (fixture.version.isAtLeast("0.9.0")) {
    assert.deepEqual(await listeningAt(node), ["object-listening", "object-talking"]);
    const remove = async (name) => (await callAPI(node, `DELETE objects/object-${name}`)).status;
    assert.deepEqual([await remove("removed"), await remove("echo")], [200, 404], "only a removal can be repeated");
  }
}

/** The node must dial the object by itself, and the object must continue its membership. */
async function checkListening(me, member) {
  await me.queue("orders").send("an order");
  const seen = [];
  await me.queue("seen").consume(({ value }) => void seen.push(value));
  await poll(() => seen.length >= 2);
  await me.send(addressOf("talking"), { say: "a later word" });
  await poll(() => seen.length >= 3);
  assert.deepEqual(seen.sort(), ["a later word", "a price while it was down", "an order"]);
  assert.deepEqual((await me.request(addressOf("listening"), "member")).value, member);
}
