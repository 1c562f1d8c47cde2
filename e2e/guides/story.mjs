// Puts a guide's program to work: a crowd grows around it, and it is deployed, crashes and loses its node.
import assert from "node:assert/strict";
import { Crowd } from "./crowd.mjs";
import { hangTimeout, Stage } from "./stage.mjs";

/**
 * @typedef {import("../../internal/testbed/launcher.mjs").Program} Program
 * @typedef {import("./crowd.mjs").Attempt} Attempt
 *
 * @typedef {object} Guide
 * @property {number} pause The mean pause between a peer's actions in the whole crowd, in milliseconds.
 * @property {() => Promise<Program>} start Starts a run of the program.
 * @property {RegExp} serving What a run prints once it serves.
 * @property {RegExp} [waiting] What it prints while the last run is still there. Default: `serving`.
 * @property {(peer: import("./crowd.mjs").Peer) => Promise<import("./crowd.mjs").Action | undefined>} prepare
 * @property {{ began: number, ended: number }[]} [requests] The usual peers' answered requests, if an attempt goes on
 * long after its request. Only a request can wait for the program's name.
 * @property {number} [deploys] How many there are of each order. Default: 1.
 * @property {(run: Program) => Promise<unknown>} [stop] Ends a run in good order. Default: SIGTERM.
 * @property {(error: any) => boolean} [mayFailInCrash] Whether the page allows a crash to cause this failure.
 * @property {(run: Program, crowd: Crowd) => Promise<unknown>} [check] Checks further promises after each step.
 */

const few = 5;
const many = 100;
const slow = 10;
const vanishing = 12;
const pauseAmongFew = 200;
// A program that serves one peer in each round trip is over 20 times slower in the crowd. A busy computer can make
// any program twice as slow there.
const allowedGrowth = 4;
const measurements = 3;
// How long the node keeps the name of a program that has not given it up, in milliseconds.
const nameReservation = 10_000;

/**
 * Runs all steps, each as a subtest, and stops at the first that fails.
 * @param {import("node:test").TestContext} t
 * @param {(stage: Stage) => Promise<Guide>} setUp Takes the programs from the page, and starts the node.
 */
export async function putToWork(t, setUp) {
  const stage = await new Stage(t).open();
  const guide = await setUp(stage);
  const story = new Story(stage, guide);
  const deploys = async (step, order) => {
    for (let i = 0; i < (guide.deploys ?? 1); i++) await story.deploy(step, order);
  };
  const steps = {
    "delay does not grow with the crowd": (step) => story.grow(step),
    "a new run starts beside the old one": (step) => deploys(step, "beside"),
    "a new run starts after the old one": (step) => deploys(step, "after"),
    "the program crashes": (step) => story.crash(step),
    "the node restarts": () => story.restartNode(),
  };
  let passed = true;
  for (const [name, play] of Object.entries(steps)) {
    if (!passed) break;
    passed = false;
    await t.test(name, { timeout: 2 * hangTimeout }, async (step) => {
      await play(step);
      await story.check();
      passed = true;
    });
  }
  story.crowd.stop();
}

class Story {
  /** @type {Program} */
  #run;
  /** The attempts that the crash may have hit. @type {Set<Attempt>} */
  #nearCrash = new Set();
  #stage;
  #guide;

  /** @param {Stage} stage @param {Guide} guide */
  constructor(stage, guide) {
    this.#stage = stage;
    this.#guide = guide;
    this.crowd = new Crowd(stage, guide.prepare);
  }

  /** @param {import("node:test").TestContext} t */
  async grow(t) {
    const { crowd } = this;
    await this.#startRun();
    crowd.pause = pauseAmongFew;
    await crowd.add("usual", few);
    await crowd.hearFromAll();
    const alone = medianDelay(await crowd.round());

    crowd.pause = this.#guide.pause;
    await Promise.all([crowd.add("usual", many - few), crowd.add("slow", slow), crowd.add("vanishing", vanishing)]);
    await crowd.hearFromAll();
    crowd.vanish(vanishing / 2);
    // Growth that the product causes shows in every round, and a busy moment of the computer does not.
    let crowded = Infinity;
    for (let i = 0; i < measurements && crowded > allowedGrowth * alone; i++) {
      crowded = medianDelay(await crowd.round());
    }
    const result = `median: ${alone} ms with ${few} peers, ${crowded} ms with ${crowd.peers.length}`;
    t.diagnostic(result);
    assert.ok(crowded <= allowedGrowth * alone, result);
  }

  /** @param {import("node:test").TestContext} t @param {"beside" | "after"} order */
  async deploy(t, order) {
    const { crowd } = this;
    const { start, serving, waiting = serving } = this.#guide;
    const old = this.#run;
    const first = crowd.attempts.length;
    if (order === "beside") {
      this.#run = await start();
      await this.#run.prints(waiting);
      await crowd.round();
    }
    crowd.vanish(vanishing / 4);
    await this.#stop(old);
    const stopped = performance.now();
    if (order === "after") this.#run = await start();
    await this.#run.prints(serving);
    await crowd.round();
    await crowd.settle();

    const usual = crowd.attempts.slice(first).filter(({ peer, ended }) => peer.kind === "usual" && ended);
    const longest = Math.max(...usual.map(delayOf));
    t.diagnostic(`the longest of ${usual.length} attempts took ${longest} ms`);
    // host/drain_test.go limits the whole delay, in virtual time.
    const requests = this.#guide.requests?.filter(({ ended }) => ended > stopped) ?? usual;
    assert.notEqual(requests.length, 0);
    const afterwards = Math.max(...requests.map(({ began, ended }) => ended - Math.max(began, stopped)));
    assert.ok(afterwards < nameReservation, `an attempt took ${afterwards} ms more, as if the old run had crashed`);
  }

  /** @param {import("node:test").TestContext} t */
  async crash(t) {
    const { crowd } = this;
    const unfinished = crowd.attempts.filter(({ ended }) => ended === undefined);
    const first = crowd.attempts.length;
    await this.#run.kill();
    assert.equal(this.#run.child.signalCode, "SIGKILL");
    await this.#startRun();
    this.#nearCrash = new Set([...unfinished, ...crowd.attempts.slice(first)]);
    await crowd.settle();
    await crowd.round();
    const failed = [...this.#nearCrash].filter(({ peer, error }) => error && !peer.gone);
    t.diagnostic(`${failed.length} attempts failed`);
  }

  async restartNode() {
    const { node } = this.#stage;
    await node.stop("SIGTERM");
    assert.equal(node.child.exitCode, 0, node.output);
    await node.start();
    await this.crowd.hearFromAll({ atOnce: true });
  }

  /** Checks that the program runs, and that no peer which is still there has met a failure. */
  async check() {
    const { mayFailInCrash = () => false, check } = this.#guide;
    const isAllowed = (attempt) => this.#nearCrash.has(attempt) && mayFailInCrash(attempt.error);
    const failed = this.crowd.attempts.filter((attempt) => attempt.error && !attempt.peer.gone && !isAllowed(attempt));
    const failures = failed.map(({ peer, error }) => `${peer.kind} peer ${peer.index}: ${error.code} ${error.message}`);
    assert.deepEqual(failures, [], `${failures.length} attempts failed:\n${failures.slice(0, 10).join("\n")}`);
    await check?.(this.#run, this.crowd);
    assert.equal(this.#run.child.exitCode, null, `the program has ended:\n${this.#run.output}`);
  }

  async #startRun() {
    this.#run = await this.#guide.start();
    await this.#run.prints(this.#guide.serving);
  }

  /** @param {Program} run */
  async #stop(run) {
    await (this.#guide.stop ? this.#guide.stop(run) : run.stop("SIGTERM"));
    assert.equal(run.child.exitCode, 0, `the old run did not end in good order:\n${run.output.slice(-2000)}`);
  }
}

/** @param {Attempt} attempt */
function delayOf({ began, ended }) {
  return Math.round(ended - began);
}

/** @param {Attempt[]} attempts */
function medianDelay(attempts) {
  const delays = attempts.map(delayOf).sort((a, b) => a - b);
  return delays[delays.length >> 1];
}

/** Whether a request's error says that the receiver may have seen it. @param {any} error */
export function isInDoubt(error) {
  return error.maybe === true || error.code === "no-answer";
}
