// What a message costs at the module's door in V8: two machines, a message from one to the other, that its listener took it, and the
// acknowledgement back. It is given for both ends together, and for one: half of it. The body's half of the door is included (packing
// events, reading effects, keeping the journal), payload and sockets are not. In time of the processor, so that a busy machine changes
// little; what the compiler and the collector take in other threads counts.
//
//   [MODULES="a.wasm b.wasm"] node bench/door.mjs [messages [together]]
//
// Several modules take turns in short rounds, and each is compared with the first by the median ratio of the rounds.
import { readFileSync } from "node:fs";
import { register } from "node:module";

register("../web/test/typescript.mjs", import.meta.url);
const { Machine } = await import("../web/src/core/machine.ts");
const { Door } = await import("../web/src/core/door.ts");
const { Packer, unpack } = await import("../web/src/core/packed.ts");

const messages = Number(process.argv[2] ?? 300_000);
const sizes = process.argv[3] ? [Number(process.argv[3])] : [1, 8, 64];
const files = process.env.MODULES?.trim().split(/\s+/) ?? [new URL("../bin/hyroute.wasm", import.meta.url)];
const modules = await Promise.all(files.map((file) => WebAssembly.compile(readFileSync(file))));
const rounds = 51;
const nothing = () => undefined;

// One machine, and a body that moves no bytes.
class Side {
  settled = 0;
  steps = 0;
  frames = 0;
  #machine;
  #packer = new Packer(256);
  #msg = 0;
  #frame = 0;

  constructor(id) {
    this.url = `runtime://a.example/${id}`;
    this.address = `hyperty://a.example/${id}`;
  }

  async open(module, other, seed) {
    this.other = other;
    this.performer = {
      transmit: (stub, handle, pad, head, parts) => {
        let size = pad;
        for (let i = 2; i < parts.length; i += 3) size += parts[i];
        this.frames++;
        other.push({ verb: "frame-received", stub: 1, handle: 1, frame: ++other.#frame, head: head.slice(), size });
      },
      hold: nothing,
      drop: nothing,
      deliver: (delivery) => this.push({ verb: "delivery-taken", delivery }),
      delivered: (first, count) => (this.settled += count),
      release: nothing,
      wake: nothing,
      other: (effect) => this.#do(effect),
    };
    const [machine] = await Machine.open(await Door.make(module), `open runtime=${this.url} wall=1700000000000 seed=${seed}\n`);
    this.#machine = machine;
    this.push({ verb: "stub-changed", stub: 1, status: "live" });
    this.push({ verb: "endpoint-registered", address: this.address });
  }

  push(event) {
    this.#packer.add(event);
  }

  post(to) {
    this.push({ verb: "message-posted", msg: ++this.#msg, from: this.address, to, size: 200 });
  }

  step(now) {
    if (this.#packer.empty) return false;
    const batch = this.#packer.take();
    unpack(this.#machine.step(batch, now), this.#machine.names, this.performer);
    this.#packer.reuse(batch); // as the loop does
    this.#machine.save();
    this.steps++;
    return true;
  }

  #do(effect) {
    if (effect.verb === "register-endpoint") this.push({ verb: "registry-answered", job: effect.job, code: 200 });
    else if (effect.verb === "name-handle") this.other.push({ verb: "handle-named", stub: 1, handle: 1, runtime: this.url });
    else if (effect.verb === "settle" && effect.outcome === "delivered") this.settled++;
  }
}

/** @type {(module: WebAssembly.Module, together: number) => Promise<(count: number) => Record<string, number>>} */
async function connect(module, together) {
  const [a, b] = [new Side("a".repeat(32)), new Side("b".repeat(32))];
  await a.open(module, b, "0000000000000001");
  await b.open(module, a, "0000000000000002");
  let now = 1;
  const rest = () => {
    for (let moved = true; moved; ) {
      const first = a.step(now);
      moved = b.step(now) || first;
    }
  };
  const run = (count) => {
    a.settled = a.steps = b.steps = a.frames = b.frames = 0;
    for (let sent = 0; sent < count; ) {
      for (let i = 0; i < together && sent < count; i++, sent++) a.post(b.address);
      rest();
      now += 30; // what waits to be acknowledged is
      a.push({ verb: "time-passed" });
      b.push({ verb: "time-passed" });
      rest();
    }
    if (a.settled !== count) throw new Error(`${a.settled} of ${count} messages were delivered`);
  };
  rest();
  return (count) => {
    const before = process.cpuUsage();
    run(count);
    const { user, system } = process.cpuUsage(before);
    return { us: user + system, steps: a.steps + b.steps, frames: a.frames + b.frames };
  };
}

for (const together of sizes) {
  const runs = await Promise.all(modules.map((module) => connect(module, together)));
  const total = Math.ceil((messages * Math.min(together, 8)) / 8); // a lone message takes as long as six in company
  for (const run of runs) run(total); // for the compiler, which looks at code again and again until it ran often
  const count = Math.ceil(total / rounds / together) * together;
  const results = Array.from({ length: rounds }, () => runs.map((run) => run(count)));
  for (const [i, file] of files.entries()) {
    const sum = (name) => results.reduce((sum, round) => sum + round[i][name], 0);
    const each = (n) => (n / count / rounds).toFixed(3);
    const ratios = results.map((round) => round[i].us / round[0].us).sort((x, y) => x - y);
    const compared = files.length > 1 ? `, ratio ${ratios[rounds >> 1].toFixed(3)}: ${file}` : "";
    const times = `${each(sum("us") / 2)} us a message and end, ${each(sum("us"))} us both`;
    const counts = `${each(sum("steps"))} steps, ${each(sum("frames"))} frames`;
    console.log(`${String(together).padStart(2)} together: ${times}, ${counts}${compared}`);
  }
}
process.exit(0);
