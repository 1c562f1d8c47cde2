// The guarantees that store-kills.mjs checks.
import assert from "node:assert/strict";

/**
 * A line of the backend's log. The backend also sends the entry of a handled message back, and to `passTo`.
 * @typedef {object} Entry
 * @property {"start" | "handled" | "reset" | "gap" | "room" | "room gap"} kind
 * @property {number} run
 * @property {number} [peer]
 * @property {number} [n] counts a peer's messages from 1
 * @property {boolean} [isRequest]
 * @property {string} [passTo]
 * @property {number} [stateBytes] the size of the record `state` at a start
 * @property {boolean} [hasChanges] whether that start found records of changes
 */

/** @param {Entry} entry */
const message = ({ peer, n }) => `message ${n} of peer ${peer}`;
/** @param {Entry} entry */
const handling = (entry) => `${message(entry)} in run ${entry.run}`;

/**
 * The backend has handled each peer's messages once and in order. With `repeats`, a run's last one may come again.
 * @param {Entry[]} log @param {{ id: number, sent: number }[]} peers @param {boolean} repeats
 */
export function checkHandled(log, peers, repeats) {
  const losses = log.filter(({ kind }) => kind === "reset" || kind === "gap");
  assert.deepEqual(losses, []);
  const handled = log.filter(({ kind }) => kind === "handled");
  const lastOfRun = new Map(handled.map((entry) => [entry.run, entry]));
  /** @type {Map<number, Entry>} */
  const lastOfPeer = new Map();
  for (const entry of handled) {
    const previous = lastOfPeer.get(entry.peer);
    lastOfPeer.set(entry.peer, entry);
    const wasInterrupted = previous && lastOfRun.get(previous.run) === previous;
    if (repeats && wasInterrupted && entry.n === previous.n) continue;
    assert.equal(entry.n, (previous?.n ?? 0) + 1, `${handling(entry)} follows ${previous && handling(previous)}`);
  }
  for (const { id, sent } of peers) assert.equal(lastOfPeer.get(id)?.n, sent, `the last message of peer ${id}`);
}

/**
 * A receiver has got what the handlers sent, once and in order. Only what an interrupted handler sent may be missing.
 * @param {string} receiver @param {Entry[]} received @param {Entry[]} sent
 */
export function checkReceived(receiver, received, sent) {
  const actual = received.map(handling);
  const arrived = new Set(actual);
  const lastHandling = new Map(sent.map((entry) => [message(entry), entry]));
  const due = sent.filter((entry) => lastHandling.get(message(entry)) === entry || arrived.has(handling(entry)));
  assert.deepEqual({ receiver, got: actual }, { receiver, got: due.map(handling) });
}
