import type { Effect, Event } from "../base/lines.ts";
import { Door } from "./door.ts";
import { Packer, unpack } from "./packed.ts";

const node = 1; // the stub that a machine deploys first
const apart = 5; // ms from step to step: as long as an acknowledgement waits for company
const until = 40;
const wall = 1_700_000_000_000;
const nothing = () => undefined;
const used = new WeakSet<WebAssembly.Module>();

/** Notes that a module is about to be used. Before its first use, rehearses if the caller has time for that. */
export function warmUp(module: WebAssembly.Module, hasTime: boolean): void {
  if (hasTime && !used.has(module)) rehearse(module).catch(nothing);
  used.add(module);
}

/**
 * Has the engine compile what a first message takes there and back: two machines that nobody else hears of send each other one. An engine
 * compiles a function when it first runs, for all instances of a module, and that takes it many times as long as to run it. Returns what the
 * machines had delivered and what they settled.
 */
export async function rehearse(module: WebAssembly.Module): Promise<{ delivered: number; settled: number }> {
  const done = { delivered: 0, settled: 0 };
  const ends = await Promise.all(
    ["a", "b"].map(async (letter) => {
      const id = letter.repeat(32);
      const runtime = `runtime://a.example/${id}`;
      const door = await Door.make(module);
      door.begin(`open runtime=${runtime} wall=${wall} seed=${letter.repeat(16)} direct=1\n`);
      return { door, runtime, address: `hyperty://a.example/${id}`, queue: new Packer(256), names: [] as string[] };
    }),
  );
  ends.forEach(({ address, queue }, i) => {
    queue.add({ verb: "endpoint-registered", address });
    queue.add({ verb: "message-posted", msg: 1, from: address, to: ends[1 - i]!.address, size: 9 });
    queue.add({ verb: "stub-changed", stub: node, status: "live" });
  });
  for (let now = apart; now < until; now += apart) {
    ends.forEach(({ door, runtime, queue, names }, i) => {
      const other = ends[1 - i]!;
      const hear = (event: Event) => queue.add(event);
      hear({ verb: "time-passed" });
      unpack(door.stepPacked(queue.take().frame(now)), names, {
        transmit(stub, handle, pad, head, parts) {
          const size = parts.reduce((sum, part, at) => (at % 3 === 2 ? sum + part : sum), pad);
          other.queue.add({ verb: "frame-received", stub, handle, frame: now, head: head.slice(), size });
        },
        deliver(delivery) {
          done.delivered++;
          hear({ verb: "delivery-taken", delivery });
        },
        delivered: (_, count) => void (done.settled += count),
        other(effect: Effect) {
          if (effect.verb === "name-handle") other.queue.add({ verb: "handle-named", stub: effect.stub, handle: effect.handle, runtime });
          if (effect.verb === "register-endpoint") hear({ verb: "registry-answered", job: effect.job, code: 200 });
        },
        hold: nothing, drop: nothing, forward: nothing, release: nothing, wake: nothing,
      });
    });
  }
  for (const { door } of ends) door.close();
  return done;
}
