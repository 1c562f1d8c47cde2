// Lets a test declare when it runs, and with how many seeds, as tier/tier.go does for Go.
//
// The folder tells unit tests (web/test/unit) from integration tests (all others), and TIER=long adds the long ones.
// SEEDS and FIRST_SEED choose the seeds of every seeded test.
import { test } from "node:test";

const tier = process.env.TIER || "unit";
if (!["unit", "integration", "long"].includes(tier)) exit(`TIER must be unit, integration or long, got "${tier}"`);

/** Whether a test should take its long form. */
export const isLong = tier === "long";

/** The options of a test or suite that only the long runs include. */
export const long = { skip: isLong ? false : "needs TIER=long" };

/**
 * The options of a test or suite that needs something of this computer. Without it, the test is skipped. A long run
 * then also fails, because it would otherwise pass without having tested anything.
 * @param {string} what
 * @param {boolean} isPresent
 * @returns {{ skip: string | false }}
 */
export function needs(what, isPresent) {
  if (isPresent) return { skip: false };
  if (isLong) test(`this computer has ${what}`, () => Promise.reject(new Error(`TIER=long needs ${what}`)));
  return { skip: `needs ${what}` };
}

export const needsLinux = () => needs("Linux", process.platform === "linux");

/**
 * The seeds of a test: SEEDS of them from FIRST_SEED on, or else its usual ones.
 * @param {number} usualCount
 * @param {number} [usualFirst]
 * @returns {number[]}
 */
export function seeds(usualCount, usualFirst = 1) {
  const first = number("FIRST_SEED", usualFirst, 0);
  return Array.from({ length: number("SEEDS", usualCount, 1) }, (_, i) => first + i);
}

/** @type {(variable: string, usual: number, least: number) => number} */
function number(variable, usual, least) {
  const text = process.env[variable];
  if (!text) return usual;
  const value = Number(text);
  if (!/^\d+$/.test(text) || !Number.isSafeInteger(value) || value < least) {
    exit(`${variable} must be a whole number of at least ${least}, got "${text}"`);
  }
  return value;
}

/** @type {(message: string) => never} */
function exit(message) {
  console.error(message);
  process.exit(2);
}
