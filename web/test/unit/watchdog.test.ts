import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { seeds } from "../../../internal/testbed/tier.mjs";
import { watchNetworkChanges } from "../../src/transport/network-changes.ts";
import { Watchdog } from "../../src/transport/watchdog.ts";

// The format is described in stubs/watchdog_test.go, which plays the same file.
const timelines = JSON.parse(readFileSync(new URL("../../../stubs/testdata/watchdog.json", import.meta.url), "utf8"));

/** Plays a timeline in virtual time. `throttle` moves the watchdog's timers, as a hidden page does. */
function play(t: TestContext, line, throttle = (time: number) => time) {
  let now = 0;
  const timers = new Set<{ at: number; action: () => void }>();
  const at = (time: number, action: () => void) => {
    const timer = { at: time, action };
    timers.add(timer);
    return timer;
  };
  t.mock.method(Math, "random", () => 0.5);
  t.mock.method(performance, "now", () => now);
  t.mock.method(globalThis, "setTimeout", (action, delay) => at(throttle(now + Math.max(0, delay)), action));
  t.mock.method(globalThis, "clearTimeout", (timer) => timers.delete(timer));
  const got = { probes: [] as number[], dead: 0, spare: false };
  const pick = (list: number[], i: number) => list[Math.min(i, list.length - 1)];
  let dials = 0;
  const watchdog = new Watchdog({
    probe() {
      const after = pick(line.answers, got.probes.length);
      got.probes.push(Math.round(now));
      if (after >= 0) at(now + after, () => watchdog.heard(0));
    },
    roundTrip: () => line.roundTrip ?? 0,
    dial(settled) {
      const after = pick(line.dials, dials++);
      const timer = at(after < 0 ? Infinity : now + after, () => {
        got.spare = after > 0;
        settled(got.spare);
      });
      return () => {
        got.spare = false;
        timers.delete(timer);
      };
    },
    dead() {
      got.dead = Math.round(now);
    },
  });
  const actions = {
    frame: () => watchdog.sentFrame(true),
    ack: () => watchdog.sentFrame(false),
    acks: (count) => Array.from({ length: count }, () => watchdog.sentFrame(false)),
    text: () => watchdog.expectAnswer(),
    heard: (size) => watchdog.heard(size),
    announced: (size) => watchdog.announced(size),
    suspect: () => watchdog.suspect(),
  };
  for (const [time, kind, size] of line.events ?? []) at(time, () => actions[kind](size));
  watchdog.reopenRefused(line.refused ?? 0);
  watchdog.start(line.silence ?? 0);
  while (!got.dead) {
    const next = [...timers].reduce((first, timer) => (timer.at < first.at ? timer : first));
    if (next.at > (line.until ?? 3_600_000)) break;
    timers.delete(next);
    now = next.at;
    next.action();
  }
  t.mock.reset();
  return got;
}

for (const line of timelines) {
  test(`watchdog: ${line.name}`, (t) => {
    const { probes, dead, spare } = play(t, line);
    assert.deepEqual([probes, spare], [line.probes ?? [], line.spare ?? false]);
    assert.ok(Math.abs(dead - (line.dead ?? 0)) <= 1, `dead at ${dead}`); // timers count whole milliseconds
  });
}

test("watchdog: a large message that the node has announced is waited for", (t) => {
  const events = [
    [3000, "announced", 240_000],
    [3100, "frame", 200],
  ];
  assert.equal(play(t, { events, answers: [9000], dials: [120], until: 20_000 }).dead, 0);
});

test("watchdog: an announcement counts for one message, and may come by the spare socket", (t) => {
  const dead = (...events) => play(t, { events, answers: [-1], dials: [120] }).dead;
  assert.equal(
    dead([1000, "announced", 240_000], [1010, "heard", 0], [3000, "frame", 200]),
    dead([3000, "frame", 200]),
  );
  assert.ok(dead([3000, "frame", 200], [4100, "announced", 120_000]) > 9100);
});

test("watchdog: however late timers fire, a slow socket is kept and a dead one is found", (t) => {
  for (const seed of seeds(150)) {
    let state = seed;
    const below = (limit: number) => {
      state = (state * 48_271) % 2_147_483_647;
      return (state >> 4) % limit;
    };
    const trip = 1 + below([100, 500, 3000][seed % 3]);
    const grain = [1, 1000, 60_000][below(3)];
    const answers = [...Array.from({ length: 1 + below(10) }, () => 1 + below(3 * trip)), -1];
    const events = [];
    for (let time = 1; time < 200_000; time += 1 + below(4000)) {
      events.push([time, ["frame", "frame", "text", "ack", "suspect"][below(5)], below(1000)]);
    }
    const got = play(t, { events, answers, dials: [3 * trip] }, (time) => Math.ceil(time / grain) * grain);
    assert.equal(got.probes.length, answers.length, `seed ${seed}`);
    const took = got.dead - got.probes.at(-1);
    assert.ok(took > 0 && took <= 1400 + 20 * trip + 6 * grain, `seed ${seed}: ${took} ms`);
  }
});

test("a clock jump counts as a network change", (t) => {
  t.mock.timers.enable({ apis: ["setInterval"] });
  let now = 0;
  let changes = 0;
  t.mock.method(Date, "now", () => now);
  t.after(watchNetworkChanges(() => changes++));
  for (const [passed, expected] of [
    [2000, 0],
    [3000, 0],
    [60_000, 1],
    [-60_000, 2],
  ]) {
    now += passed;
    t.mock.timers.tick(2000);
    assert.equal(changes, expected);
  }
});
