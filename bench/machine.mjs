// What a decision costs at the module's door in V8, by how much the machine knows: messages to entities of which it has an entry, each time
// to another one, posted 64 at a time, until they leave by the Message Node, to runtimes that have no sessions: so there is nothing else
// in it. Once at the door alone, from a packed frame to packed effects, and once with the body's half of it. Also how long calls with one message take: the collector, tables that
// grow and memory that grows are in them. Beside them, as often, numbers are added for as long: what takes
// long there is the computer's doing, not ours.
//
//   node bench/machine.mjs [messages]
import { readFileSync } from "node:fs";
import { register } from "node:module";

register("../web/test/typescript.mjs", import.meta.url);
const { Machine } = await import("../web/src/core/machine.ts");
const { Door } = await import("../web/src/core/door.ts");
const { Packer, unpack } = await import("../web/src/core/packed.ts");

const messages = Number(process.argv[2] ?? 300_000);
const together = 64;
const peers = 64;
const module = await WebAssembly.compile(readFileSync(new URL("../bin/hyroute.wasm", import.meta.url)));
const nothing = () => undefined;

// Adds numbers for about so many ms.
let sum = 0;
function add(ms) {
  for (let i = ms * perMs; i > 0; i--) sum = (sum * 31 + i) | 0;
}
let perMs = 1000;
for (let round = 0; round < 20; round++) {
  const before = performance.now();
  add(5);
  perMs = (5 * perMs) / (performance.now() - before);
}
const from = "hyperty://a.example/alice";

// A machine that knows so many entities.
async function knowing(count) {
  const [machine] = await Machine.open(await Door.make(module), "open runtime=runtime://a.example/r1 wall=1700000000000 seed=0000000000000001 quiet=1\n");
  const packer = new Packer(256);
  let answers = [];
  let left = 0;
  const performer = {
    transmit: nothing, hold: nothing, drop: nothing, deliver: nothing, delivered: nothing, forward: (_, __, count) => void (left += count), release: nothing, wake: nothing,
    other: ({ verb, job, resource }) => {
      if (verb === "register-endpoint") answers.push({ verb: "registry-answered", job, code: 200 });
      if (verb === "forward") left++;
      if (verb !== "query-registry") return;
      const runtime = `runtime://a.example/p${Number(resource.slice(resource.lastIndexOf("e") + 1)) % peers}`;
      answers.push({ verb: "registry-answered", job, code: 200, runtime, sessions: false });
    },
  };
  let longest = [];
  let adding = []; // as long as a call takes, for comparison
  let usual = 0;
  const step = () => {
    const batch = packer.take();
    const before = performance.now();
    const effects = machine.step(batch, 1);
    const after = performance.now();
    longest.push(after - before);
    if (usual > 0) {
      const begin = performance.now();
      add(usual);
      adding.push(performance.now() - begin);
    }
    unpack(effects, machine.names, performer);
    packer.reuse(batch);
    machine.save();
  };
  const settle = () => {
    while (!packer.empty) {
      step();
      for (const answer of answers) packer.add(answer);
      answers = [];
    }
  };
  let msg = 0;
  const post = (to) => packer.add({ verb: "message-posted", msg: ++msg, from, to, size: 5, wish: "never" });
  packer.add({ verb: "stub-changed", stub: 1, status: "live" });
  packer.add({ verb: "endpoint-registered", address: from });
  settle();
  const all = Array.from({ length: count }, (_, i) => `hyperty://a.example/e${i}`);
  for (let i = 0; i < count; i++) {
    post(all[i]);
    if (i % together === 0) settle();
  }
  settle();
  let at = 1;
  return {
    run(some, together, as = 0) {
      usual = as;
      left = 0;
      longest = [];
      adding = [];
      const before = process.cpuUsage();
      for (let i = 0; i < some; i++) {
        at = (at * 48271) % 2147483647;
        post(all[at % count]);
        if (i % together === together - 1) step();
      }
      const { user, system } = process.cpuUsage(before);
      if (left < some * 0.99) throw new Error(`${left} of ${some} messages left`);
      const long = (calls) => calls.filter((ms) => ms > 2).length;
      const door = longest.reduce((sum, ms) => sum + ms, 0) / some;
      const sorted = (calls) => calls.sort((a, b) => a - b);
      return { us: (user + system) / some, rate: 1000 / door, calls: sorted(longest), adding: sorted(adding), long: long(longest), longAdding: long(adding) };
    },
  };
}

// In us.
const part = (calls, share) => 1000 * calls[Math.min(calls.length - 1, Math.floor(calls.length * share))];

let first;
for (const count of [10, 1000, 100_000]) {
  const machine = await knowing(count);
  machine.run(messages / 4, together); // for the compiler
  const { us, rate } = machine.run(messages, together);
  const before = part(machine.run(messages / 16, 1).calls, 0.5);
  const { calls, adding, long, longAdding } = machine.run(messages, 1, before / 1000);
  first ??= us;
  console.log(
    `${String(count).padStart(6)} entities: ${Math.round(rate / 1000)} 000 decisions/s; with the body ${us.toFixed(2)} us a message, ${(us / first).toFixed(2)} of that with 10; ` +
      `a call with one: ${part(calls, 0.5).toFixed(1)} us, p99.9 ${part(calls, 0.999).toFixed(0)} (of additions ${part(adding, 0.999).toFixed(0)}), ${long} over 2 ms (${longAdding})`,
  );
}
process.exit(0);
