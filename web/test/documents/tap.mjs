// Watches a provider's room from outside: what it sends, and what it has been given.
import { setTimeout as sleep } from "node:timers/promises";

const awareness = 4;

export class Tap {
  /** Of all messages that the provider was given. */
  bytes = 0;
  /** Messages may have been lost, so they can no longer be counted. A stalled process causes that too. */
  disturbed = false;
  /** Milliseconds for which each message holds up the later events. */
  lag = 0;
  /** @type {import("hyroute").Room | undefined} */
  room;
  /** If it is set, broadcasts go to this member alone, as when their sender dies. @type {string | undefined} */
  onlyTo;
  // By member ID. Awareness states do not count, because a later one may replace them.
  #sent = new Map();
  #received = new Map();
  /** The IDs of the others, as of the latest event. */
  #known = new Set();
  #runtime;

  /** @param {import("hyroute").Runtime} runtime */
  constructor(runtime) {
    this.#runtime = runtime;
  }

  /** A provider uses no more of its runtime. @type {import("hyroute").Runtime["join"]} */
  async join(name, options) {
    const room = await this.#runtime.join(name, options);
    const [send, broadcast] = [room.send.bind(room), room.broadcast.bind(room)];
    const [sent, received, known] = [new Map(), new Map(), new Set(room.others.map(({ id }) => id))];
    [this.room, this.#sent, this.#received, this.#known] = [room, sent, received, known];
    room.send = (id, value, options) => {
      count(sent, id, value);
      return send(id, value, options);
    };
    room.broadcast = (value, options) => {
      if (this.onlyTo) return room.send(this.onlyTo, value, options);
      for (const { id } of room.others) count(sent, id, value);
      return broadcast(value, options);
    };
    room.on("join", ({ id }) => known.add(id));
    room.on("leave", ({ id, reason }) => {
      known.delete(id);
      this.disturbed ||= reason === "lost" || reason === "slow";
    });
    room.on("gap", () => {
      this.disturbed = true;
    });
    room.on("message", ({ member, value }) => {
      this.bytes += value.length;
      count(received, member.id, value);
      return this.lag > 0 ? sleep(this.lag) : undefined;
    });
    return room;
  }

  /** Whether it has heard of these members and no others, and each of them has got all it sent. @param {Tap[]} all */
  isQuiet(all) {
    const others = all.filter((tap) => tap !== this);
    const isUpToDate = (tap) =>
      this.#known.has(tap.room.self.id) && this.#sent.get(tap.room.self.id) === tap.#received.get(this.room.self.id);
    return this.#known.size === others.length && others.every(isUpToDate);
  }
}

/** @type {(counts: Map<string, number>, id: string, value: Uint8Array) => void} */
function count(counts, id, value) {
  if (value[0] !== awareness) counts.set(id, (counts.get(id) ?? 0) + 1);
}
