// Hides the age of a fixture, so that its deadlines and expiries are as far away on any date.
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { crc32 } from "node:zlib";

const systemNow = Date.now;

/** How far a clock must go back to be a second after the recording. @param {import("./fixture.mjs").Fixture} fixture */
export const ageOf = ({ facts }) => systemNow() - facts.recordedAt - 1000;

/**
 * Sets back the clock of this process's runtimes until a test ends.
 * @param {import("node:test").TestContext} t @param {import("./fixture.mjs").Fixture} fixture
 */
export function rewindClock(t, fixture) {
  const age = ageOf(fixture);
  Date.now = () => systemNow() - age;
  t.after(() => {
    Date.now = systemNow;
  });
}

/**
 * Notes the age in a data folder as a step of the system clock, which a node does not count (docs/internals/clocks.md).
 * @param {string} data @param {import("./fixture.mjs").Fixture} fixture
 */
export function noteAgeAsClockStep(data, fixture) {
  const path = join(data, "hyroute.clock");
  const recorded = existsSync(path) ? JSON.parse(readFileSync(path, "utf8")).history : {};
  const step = { from: new Date(fixture.facts.recordedAt), by: Math.max(ageOf(fixture), 1000) * 1e6 };
  const history = { ...recorded, steps: [...(recorded.steps ?? []), step], last: new Date(systemNow()) };
  writeFileSync(path, JSON.stringify({ history, checksum: crc32(JSON.stringify(history)) }));
}

/**
 * Moves the times in the JSON line of a store's record forward. That is for Durable Objects, whose clock must agree
 * with the node's.
 * @param {Buffer} record @param {import("./fixture.mjs").Fixture} fixture @param {number} age
 */
export function redate(record, { facts }, age) {
  const end = record.includes("\n") ? record.indexOf("\n") : record.length;
  const isTime = (value) => typeof value === "number" && Math.abs(value - facts.recordedAt) < 24 * 3_600_000;
  const header = JSON.parse(record.subarray(0, end), (_, value) => (isTime(value) ? value + age : value));
  return Buffer.concat([Buffer.from(JSON.stringify(header)), record.subarray(end)]);
}
