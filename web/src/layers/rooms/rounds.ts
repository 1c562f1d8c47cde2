// host/internal/rooms/rounds.go has the same steps.
import { indexAfter, packetSize, type Reading, type SendLog, sizeOf } from "./log.ts";
import type { OwnBatch } from "./secret.ts";

/** A backlog that needs several packets. */
type Round = OwnBatch[];

/**
 * Lets a link finish a backlog with latest values as it was when the link began it. A replacement goes to the end of
 * the log, to keep the sender's order, so a link that is always behind would never reach some keys.
 */
export class Rounds {
  readonly #log: SendLog;
  readonly #member: number;
  // Oldest first.
  #unacknowledged: Round[] = [];

  constructor(log: SendLog, member: number) {
    this.#log = log;
    this.#member = member;
  }

  /** Like `SendLog.read`, but also returns the batches of the current round that were replaced since it began. */
  read(cursor: number, limit: number, maxMessages: number): Reading {
    const log = this.#log;
    if (cursor < log.dropped) this.#unacknowledged = [];
    const current = this.#unacknowledged.at(-1);
    if (current && cursor < endOf(current)) return readRound(current, cursor, limit, maxMessages);
    const packet = log.read(cursor, limit, this.#member, maxMessages);
    if (packet.cursor < limit && log.hasKeys) {
      const rest = log.read(packet.cursor, limit, this.#member, Infinity, Infinity);
      this.#unacknowledged.push(packet.batches.concat(rest.batches));
    }
    return packet;
  }

  /** Frees the rounds that end at or before this batch. */
  acknowledge(last: number): void {
    while (this.#unacknowledged[0] && endOf(this.#unacknowledged[0]) <= last) this.#unacknowledged.shift();
  }

  /** Keeps only the round of which the receiver has a part. The others can begin again with newer values. */
  rewind(last: number): void {
    this.acknowledge(last);
    this.#unacknowledged = this.#unacknowledged.filter((round) => round[0]!.seq <= last);
  }
}

function endOf(round: Round): number {
  return round.at(-1)!.seq;
}

function readRound(round: Round, cursor: number, limit: number, maxMessages: number): Reading {
  const batches: OwnBatch[] = [];
  let size = 0;
  let messages = 0;
  for (let i = indexAfter(round, cursor); i < round.length; i++) {
    const batch = round[i]!;
    if (batch.seq > limit || size >= packetSize || messages >= maxMessages) return { batches, cursor: batch.seq - 1 };
    batches.push(batch);
    size += sizeOf(batch);
    messages += batch.messages;
  }
  return { batches, cursor: endOf(round) };
}
