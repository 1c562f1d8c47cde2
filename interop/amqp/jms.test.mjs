// Joram's JMS suite, and the scenarios of ../java/jms against hyroute and Artemis.
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, it } from "node:test";
import { long } from "../../internal/testbed/tier.mjs";
import { freeAddress, java, run, start, startAmqpNode } from "./programs.mjs";

const scenarios = "Messages Queues Acknowledgements Transactions Subscriptions Selectors Connections Differences".split(
  " ",
);

/**
 * Runs JUnit tests, and returns how many passed. Any failure throws.
 * @param {import("node:test").TestContext} t
 * @param {string[]} command
 */
async function junit(t, [program, ...args]) {
  const { stdout } = await run(program, args, { timeout: 240_000 }).catch((e) => assert.fail(e.stdout + e.message));
  const [summary, count] = /^(\d+) of \1 passed$/m.exec(stdout) ?? assert.fail(stdout);
  t.diagnostic(summary);
  return Number(count);
}

/** @param {import("node:test").TestContext} t */
async function urlOfNewNode(t) {
  const node = await startAmqpNode({
    addressSettings: [
      { match: "small.#", maxMessages: 1 },
      { match: "slow.#", redeliveryDelay: "1h" },
    ],
  });
  t.after(node.stop);
  return `-Durl=amqp://${node.amqp}`;
}

// Joram spends most of its time waiting for messages that must not come, so the others run meanwhile.
describe("JMS", { concurrency: true }, () => {
  it("Joram on hyroute", async (t) => {
    assert.equal(await junit(t, java("javax", await urlOfNewNode(t), "Joram")), 196);
  });

  for (const api of ["jakarta", "javax"]) {
    it(`${api}.jms scenarios on hyroute`, api === "javax" ? long : {}, async (t) => {
      await junit(t, java(api, await urlOfNewNode(t), "Runner", "Settings", ...scenarios));
    });
  }

  it("jakarta.jms scenarios on Artemis", long, async (t) => {
    const at = await freeAddress();
    const cwd = mkdtempSync(join(tmpdir(), "hyroute-artemis-"));
    const artemis = start(java("artemis", "Artemis", at), { cwd });
    t.after(async () => {
      await artemis.kill();
      rmSync(cwd, { recursive: true });
    });
    assert.equal(await artemis.read(), "ready");
    await junit(t, java("jakarta", `-Durl=amqp://${at}`, "-Dartemis=true", "Runner", ...scenarios));
  });
});
