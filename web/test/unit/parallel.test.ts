import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { seeds } from "../../../internal/testbed/tier.mjs";
import type { Bytes } from "../../src/base/bytes.ts";
import { checkConnectionsPerPeer, ParallelLimits } from "../../src/transport/parallel/limits.ts";
import { isPiece, largeFrame, Reassembly } from "../../src/transport/parallel/pieces.ts";
import { Scheduler, SendWindow } from "../../src/transport/parallel/scheduler.ts";
import { Trials } from "../../src/transport/parallel/trials.ts";

test("the number of connections is the one that Go chooses", () => {
  const table = new URL("../../../p2p/internal/parallel/testdata/trials.json", import.meta.url);
  for (const { name, each, link, slowFor = 0, limit, most = 16, counts } of JSON.parse(readFileSync(table, "utf8"))) {
    const trials = new Trials();
    trials.begin(0);
    assert.equal(trials.trying, true);
    const seen = [1];
    for (let now = 50; now <= 60_000; now += 50) {
      const count = seen.at(-1)!;
      const rate = Math.min(Math.max(count - 1, 1) * each, link);
      trials.moved(50 * (now <= slowFor ? Math.floor(rate / 3) : rate));
      const wanted = Math.min(trials.wanted(count, limit, now), most);
      if (wanted !== count) seen.push(wanted);
    }
    assert.deepEqual(seen, counts, name);
    assert.equal(trials.trying, false, name);
  }
});

test("every frame arrives whole, whichever connections are slow, die silently or are closed", () => {
  for (const seed of seeds(40)) {
    let state = seed;
    const below = (n: number) => {
      state = (state * 48_271) % 2_147_483_647;
      return state % n;
    };
    const scheduler = new Scheduler();
    const reassembly = new Reassembly();
    const connections = Array.from({ length: 2 + below(15) }, () => {
      const inFlight: Bytes[] = [];
      const window = new SendWindow((piece) => inFlight.push(piece), 50);
      scheduler.add(window);
      return { inFlight, window, dead: false };
    });
    const frames: Bytes[] = [];
    const arrived = new Set<number>();
    for (let now = 0; arrived.size < 60; now += 5) {
      assert.ok(now < 60_000, `seed ${seed}: ${arrived.size} of 60 frames arrived`);
      if (frames.length < 60 && !scheduler.full) {
        const frame = new Uint8Array(largeFrame + below(65_536 - largeFrame + 1)).fill(frames.length);
        for (let at = 1; at < frame.length; at += 1000) frame[at] = below(256);
        frames.push(frame);
        scheduler.push(frame, now);
      }
      if (below(30) === 0) {
        const victim = connections[1 + below(connections.length - 1)]!;
        victim.dead = true;
        if (below(2) === 0) scheduler.remove(victim.window);
      }
      for (const [i, { inFlight, window, dead }] of connections.entries()) {
        if (dead || inFlight.length === 0 || below(1 + i) > 0) continue;
        const piece = inFlight.shift()!;
        assert.ok(isPiece(piece));
        window.acknowledged(now);
        const frame = reassembly.add(piece);
        if (!frame) continue;
        assert.equal(Buffer.compare(frame, frames[frame[0]!]!), 0, `seed ${seed}: a frame arrived changed`);
        arrived.add(frame[0]!);
      }
      scheduler.flush(now);
    }
  }
});

test("extra connections count against the runtime's limit, and give way to first ones", () => {
  const firsts = { size: 1 };
  const limits = new ParallelLimits(16, firsts);
  assert.equal(limits.room, 32);
  limits.extras = 15;
  firsts.size = 50;
  assert.equal(limits.room, -1);
});

test("connectionsPerPeer is an integer from 1 to 16", () => {
  for (const count of [undefined, 1, 16]) checkConnectionsPerPeer(count);
  for (const count of [0, 17, 1.5, Number.NaN, "4" as never]) {
    assert.throws(() => checkConnectionsPerPeer(count), /connectionsPerPeer/);
  }
});
