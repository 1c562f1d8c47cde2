import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { fileURLToPath } from "node:url";
import { HyrouteError } from "../../src/base/errors.ts";
import type { Effect, Event } from "../../src/base/lines.ts";
import { Loop } from "../../src/core/loop.ts";
import { Machine } from "../../src/core/machine.ts";
import { Door } from "../../src/core/door.ts";
import { compile, Refused, Trap } from "../../src/core/module.ts";
import { Packer, unpack } from "../../src/core/packed.ts";
import { rehearse } from "../../src/core/rehearsal.ts";
import { effectsOf } from "../../src/core/trace.ts";
import { Random } from "../layers/faulty-node.ts";
import { eventOf } from "../scenario.ts";
import { decodeEffects, encode, encodeOpen } from "../../src/core/wire.ts";

const root = fileURLToPath(new URL("../../..", import.meta.url));
const poison = "hyperty://trap.example/poison";
const runtime = "runtime://a.example/r1";
const alice = "hyperty://a.example/alice";
const carol = "hyperty://a.example/carol";
const open = encodeOpen({ runtime, wall: 1_700_000_000_000, seed: "0123456789abcdef", direct: true });

let folder: string;
let module: WebAssembly.Module;

// The module that has a way to break: the tag "trap" puts it there, for this purpose alone.
before(async () => {
  folder = mkdtempSync(join(tmpdir(), "hyroute-"));
  const file = join(folder, "trap.wasm");
  execFileSync("go", ["run", "./wasm/build", "-tags", "trap", file], { cwd: root, stdio: ["ignore", "inherit", "inherit"] });
  module = await compile(readFileSync(file));
});

after(() => rmSync(folder, { recursive: true, force: true }));

const make = async (line: string) => Machine.open(await Door.make(module), line);
const registered = (address: string) => `endpoint-registered address=${address}`;
const posted = (msg: number, to: string) => `message-posted msg=${msg} from=${alice} to=${to} size=3`;

// A body so far as it steps a machine: lines in, lines out.
function body(machine: Machine) {
  const packer = new Packer(1000);
  return (now: number, events: string[]) => {
    for (const line of events) packer.add(eventOf(line));
    const names = [...machine.names];
    const effects = effectsOf(machine.step(packer.take(), now), names);
    machine.names.splice(0, Infinity, ...names);
    return effects.map(encode).join("\n");
  };
}

test("a machine opens, steps and answers", async () => {
  const [machine, effects] = await make(open);
  assert.match(effects, /^deploy-node-stub stub=\d+ domain=a\.example$/m);
  const step = body(machine);
  const out = step(1, [registered(alice), registered(carol), posted(1, carol)]);
  assert.match(out, /^deliver delivery=\d+ msg=1 from=hyperty:\/\/a\.example\/alice to=hyperty:\/\/a\.example\/carol path=local$/m);
});

test("what can not be read is refused, and changes nothing", async () => {
  const [machine] = await make(open);
  const step = body(machine);
  assert.throws(() => step(1, ["no-such-event"]), Refused);
  assert.throws(() => step(1, [registered(alice), "stub-changed stub=1"]), Refused);
  assert.match(step(1, [registered(alice), registered(carol), posted(1, carol)]), /deliver/);
  await assert.rejects(make("open wall=1\n"), Refused);
  assert.throws(() => step(2, ["x".repeat((256 << 20) + 1)]), /exceeds the core's limit/);
});

test("a machine that broke is dead, and revived as it was before", async () => {
  const [machine] = await make(open);
  let step = body(machine);
  step(1, [registered(alice), registered(carol)]);
  assert.throws(() => step(2, [posted(1, poison)]), Trap);
  assert.throws(() => step(3, [posted(2, carol)]), Trap, "it answers no more, though the instance would");
  await machine.revive();
  const [other] = await make(open);
  const otherStep = body(other);
  otherStep(1, [registered(alice), registered(carol)]);
  step = body(machine); // what the poison frame defined is lost with it
  assert.equal(step(3, [posted(2, carol)]), otherStep(3, [posted(2, carol)]), "as one that never met the poison");
});

test("machines that share an instance behave as if each had its own, through traps, sweeps and closes", async (t) => {
  t.mock.timers.enable({ apis: ["Date"], now: Date.now() });
  Object.assign(globalThis, { WebSocketPair: true }); // only workerd sweeps
  t.after(() => Reflect.deleteProperty(globalThis, "WebSocketPair"));
  const alone = async () => {
    Object.assign(globalThis, { document: {} }); // a page shares nothing
    return (await make(open).finally(() => Reflect.deleteProperty(globalThis, "document")))[0];
  };
  const pair = async () => {
    const machines = [(await make(open))[0], await alone()];
    const steps = machines.map(body);
    for (const step of steps) step(1, [registered(alice), registered(carol)]);
    return { machines, steps };
  };
  const random = new Random(1);
  const pairs = [await pair(), await pair(), await pair()];
  for (let n = 2; n < 300; n++) {
    const at = random.below(pairs.length);
    const { machines, steps } = pairs[at]!;
    const action = random.below(20);
    if (action === 0) {
      const [culprit] = await make(open);
      assert.throws(() => body(culprit)(n, [registered(alice), posted(1, poison)]), Trap);
    } else if (action < 4) {
      t.mock.timers.tick(15_000);
      (await make(open))[0].close();
    } else if (action === 4) {
      machines[0]!.close();
      pairs[at] = await pair();
    } else if (action < 7) assert.deepEqual(machines[0]!.snapshot(), machines[1]!.snapshot());
    else {
      const event = posted(n, random.pick([carol, `hyperty://a.example/absent${n % 7}`]));
      assert.equal(steps[0]!(n, [event]), steps[1]!(n, [event]));
    }
  }
});

test("cores that were closed, or that workerd has abandoned, leave no memory behind", async (t) => {
  const own = await compile(readFileSync(join(folder, "trap.wasm")));
  const made = t.mock.method(WebAssembly, "Instance");
  t.mock.timers.enable({ apis: ["Date"], now: Date.now() });
  Object.assign(globalThis, { WebSocketPair: true });
  t.after(() => Reflect.deleteProperty(globalThis, "WebSocketPair"));
  for (let n = 0; n < 6000; n++) {
    const [machine] = Machine.open(await Door.make(own), open);
    body(machine)(1, [registered(alice)]);
    if (n < 3000) machine.close();
    else t.mock.timers.tick(500);
  }
  assert.equal(made.mock.callCount(), 1, "a full instance would have been followed by another");
});

test("a machine is revived from a snapshot taken on the way", async () => {
  const [machine] = await make(open);
  let step = body(machine);
  step(1, [registered(alice), registered(carol)]);
  const name = "x".repeat(400);
  for (let i = 0; i < 1500; i++) {
    step(2 + i, [registered(`hyperty://a.example/${name}${i % 7}`), `endpoint-unregistered address=hyperty://a.example/${name}${i % 7}`]);
    machine.save();
  }
  assert.throws(() => step(9000, [posted(1, poison)]), Trap);
  await machine.revive();
  step = body(machine);
  assert.match(step(9001, [posted(2, carol)]), /deliver/);
});

test("of a frame that breaks the machine only the poison is left out", async () => {
  const [machine, effects] = await make(open);
  const seen: Effect[] = [];
  const left: { event: Event; error: Error }[] = [];
  let done!: () => void;
  const finished = new Promise<void>((resolve) => (done = resolve));
  const loop = new Loop({
    perform(output, names) {
      const list = typeof output === "string" ? decodeEffects(output) : effectsOf(output, names);
      seen.push(...list);
      if (list.some((effect) => effect.verb === "deliver" && effect.msg === 4)) done();
    },
    leftOut: (event, error) => left.push({ event, error }),
    broken: (error) => assert.fail(error),
  });
  loop.run(machine, open, effects);
  loop.push({ verb: "endpoint-registered", address: alice });
  loop.push({ verb: "endpoint-registered", address: carol });
  const post = (msg: number, to: string) => loop.push({ verb: "message-posted", msg, from: alice, to, size: 3 });
  post(1, carol);
  post(2, poison);
  loop.push({ verb: "message-posted", msg: 3, from: "no address", to: carol, size: 3 });
  post(4, carol);
  await finished;
  loop.stop();
  assert.deepEqual(seen.flatMap((effect) => (effect.verb === "deliver" ? [effect.msg] : [])), [1, 4]);
  assert.deepEqual(left.map(({ event }) => event.verb === "message-posted" && event.msg), [2, 3]);
  assert.ok(left[0]!.error instanceof Trap && /hyperty:\/\/trap\.example\/poison/.test(left[0]!.error.message), "the panic is told");
  assert.ok(left[1]!.error instanceof Refused);
});

test("ever new addresses cost few snapshots and handles, and stay right across traps and refusals", async (t) => {
  const [machine, effects] = await make(open);
  const random = new Random(1);
  const snapshots = t.mock.method(machine, "snapshot");
  const step = machine.step.bind(machine);
  let highestHandle = 0;
  machine.step = (batch, now) => {
    for (const [handle] of batch.defined) highestHandle = Math.max(highestHandle, handle);
    return step(batch, now);
  };
  const delivered: string[] = [];
  let done!: () => void;
  const loop: Loop = new Loop({
    perform(output, names) {
      for (const effect of typeof output === "string" ? [] : effectsOf(output, names)) {
        if (effect.verb !== "deliver") continue;
        loop.push({ verb: "delivery-taken", delivery: effect.delivery });
        if (effect.to === carol) done();
        else delivered.push(`${effect.from} ${effect.to}`);
      }
    },
    leftOut(event) {
      if (event.verb === "message-posted" && event.to === carol) done();
    },
    broken: (error) => assert.fail(error),
  });
  t.after(() => loop.stop());
  loop.run(machine, open, effects);
  for (const address of [alice, carol]) loop.push({ verb: "endpoint-registered", address });
  let msg = 0;
  let checkpoints = 0;
  const post = (to: string): void => loop.push({ verb: "message-posted", msg: ++msg, from: alice, to, size: 3 });
  for (let round = 0; round < 150; round++) {
    const addresses = Array.from({ length: 60 }, (_, i) => `${runtime}/${"x".repeat(150)}-${round}-${i}`);
    if (random.below(4) === 0) {
      loop.checkpoint();
      checkpoints++;
    }
    if (random.below(8) === 0) post(poison);
    if (random.below(2) === 0) post(`no address ${round}`);
    for (const address of addresses) {
      loop.push({ verb: "endpoint-registered", address });
      post(address);
      loop.push({ verb: "endpoint-unregistered", address });
    }
    post(carol);
    await new Promise<void>((resolve) => (done = resolve));
    assert.deepEqual(delivered.splice(0), addresses.map((address) => `${alice} ${address}`), `round ${round}`);
  }
  assert.ok(snapshots.mock.callCount() - checkpoints < 10, `${snapshots.mock.callCount()} snapshots`);
  assert.ok(highestHandle > 1000 && highestHandle < 1500, `handle ${highestHandle}`);
});

test("a view of the memory is never older than its last growth", async () => {
  const door = await Door.make(module);
  door.begin(open);
  // Megabytes go in and come out, so the memory grows between taking a view and using it.
  const many = Array.from({ length: 20_000 }, (_, i) => registered(`hyperty://a.example/${i}-${"y".repeat(100)}`));
  door.step(`at now=1\n${many.join("\n")}\n`);
  const snapshot = door.snapshot();
  assert.ok(snapshot.length > 1 << 20);
  const other = await Door.make(module);
  other.begin(snapshot);
  assert.deepEqual(other.snapshot(), snapshot);
});

test("a module of another version is refused", async () => {
  // (module (memory (export "memory") 1) (func (export "_initialize")) (func (export "abi_version") (result i32) i32.const 6))
  const bytes = Uint8Array.from(Buffer.from(
    "0061736d01000000010802600000600" + "0017f" + "0303020001" + "0503010001" + "072603066d656d6f727902000b5f696e697469616c697a6500000b6162695f76657273696f6e0001" + "0a09020200" + "0b0400" + "41060b", "hex"));
  await assert.rejects(Door.make(await compile(bytes)), (error) => error instanceof HyrouteError && error.code === "module" && /version 6/.test(error.message));
});

test("what is no module is a typed error", async () => {
  const isModule = (error: unknown) => error instanceof HyrouteError && error.code === "module";
  await assert.rejects(compile(new Uint8Array(3)), isModule);
  await assert.rejects(compile(new Response("no", { status: 404 })), isModule);
  await assert.rejects(compile(new URL("file:///no/such/file.wasm")), isModule);
});

test("a rehearsal is a message each way, delivered and acknowledged", async () => {
  assert.deepEqual(await rehearse(module), { delivered: 2, settled: 2 });
});
