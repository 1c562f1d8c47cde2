// Puts a guide to stored state to work: its program runs among peers that keep writing, and the node goes away.
import assert from "node:assert/strict";
import { isLong } from "../../internal/testbed/tier.mjs";
import { Crowd } from "./crowd.mjs";
import { hangTimeout, Stage } from "./stage.mjs";

/**
 * @typedef {object} Guide
 * @property {(me: import("hyroute").Runtime, bytes: number) => Promise<unknown>} fill Stores the initial state.
 * @property {(peer: import("./crowd.mjs").Peer) => Promise<import("./crowd.mjs").Action>} prepare
 * @property {() => Promise<unknown>} run Runs the page's program, and checks what it shows.
 * @property {() => Promise<unknown>} check Checks the state once the peers have stopped writing.
 */

const peers = isLong ? 20 : 6;
const stateBytes = isLong ? 3_000_000 : 1_000_000;
const outages = isLong ? 3 : 1;
// In milliseconds. The crowd makes about as many writes a second, whatever its size.
const pause = 40 * peers;
const programDelay = 50;

/**
 * Runs all steps, each as a subtest, and stops at the first that fails.
 * @param {import("node:test").TestContext} t
 * @param {(stage: Stage) => Promise<Guide>} setUp Takes the programs from the page.
 */
export async function putThroughOutages(t, setUp) {
  const stage = await new Stage(t).open(programDelay);
  const guide = await setUp(stage);
  await stage.startNode(["--data", "data"]);
  const crowd = new Crowd(stage, guide.prepare);
  crowd.pause = pause;

  async function begin() {
    const author = await stage.connect(await stage.router({ delay: 0 }));
    await guide.fill(author, stateBytes);
    await author.close();
    await crowd.add("usual", peers);
    await Promise.all([guide.run(), crowd.round()]);
  }

  /** @param {NodeJS.Signals} signal */
  async function interrupt(signal) {
    for (let i = 0; i < outages; i++) {
      await stage.node.stop(signal);
      await Promise.all([guide.run(), stage.node.start()]);
      await crowd.hearFromAll({ atOnce: true });
    }
  }

  async function end() {
    crowd.stop();
    await crowd.settle();
    await guide.check();
  }

  const steps = {
    "the program joins a large state": begin,
    "the node restarts": () => interrupt("SIGTERM"),
    "the node is killed": () => interrupt("SIGKILL"),
    "nothing is lost or repeated": end,
  };
  let passed = true;
  for (const [name, play] of Object.entries(steps)) {
    if (!passed) break;
    passed = false;
    await t.test(name, { timeout: 2 * hangTimeout }, async () => {
      await play();
      assert.ifError(crowd.attempts.find(({ error }) => error)?.error);
      passed = true;
    });
  }
  crowd.stop();
}
