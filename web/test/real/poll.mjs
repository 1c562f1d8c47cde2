import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";

/**
 * Calls an async function in a page until its result is truthy, and returns that. Playwright's `waitForFunction` takes
 * the promise itself for a truthy result, and so does not wait.
 * @template Argument, Result
 * @param {import("playwright-core").Page} page
 * @param {(argument: Argument) => Promise<Result>} condition
 * @param {Argument} [argument]
 * @returns {Promise<Result>}
 */
export async function poll(page, condition, argument) {
  const limit = AbortSignal.timeout(60_000);
  for (;;) {
    const result = await page.evaluate(condition, argument);
    if (result) return result;
    assert.ok(!limit.aborted, `never true for ${JSON.stringify(argument)}: ${condition}`);
    await sleep(50);
  }
}
