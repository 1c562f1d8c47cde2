import { onAbort } from "../base/async.ts";
import type { Outgoing, Port } from "./port.ts";
import { flushesOf } from "./waiting.ts";

// host/internal/layer/sequence.go has the same values.
/**
 * What the slowest link moves in a second. No more than this waits in a default lane, and less on a slow uplink, where a
 * session may get only one packet through in each round trip.
 */
export const sharedBytes = 8 << 10;
// Such a message stays out of the other lanes, where it would wait longer.
const smallBytes = 400;
const uploadLanes = 8;
// From this age, the parts of an upload show that the link has a backlog.
const slowUpload = 250;

/** What the sequences of a runtime have in flight to one peer. */
interface Load {
  /** Bytes in the default lane that have yet to leave. */
  unsent: number;
  /** For each lane, the sequences that use it. Lane 0 is the default. */
  readonly sequences: number[];
}

const loads = new WeakMap<Port, Map<string, Load>>();

/**
 * Posts messages to one peer in order, and keeps large ones out of the default lane, where other rooms, logs and queues
 * would wait behind them. It takes another lane once its earlier messages have left, which costs no round trip, and
 * returns when all have settled.
 */
export class Sequence {
  readonly #port: Port;
  readonly #held: ((force: boolean) => boolean)[] = [];
  readonly #holds: boolean;
  #lane = 0;
  #inFlight = 0;
  #unsent = 0;
  #peer = "";
  #load: Load | undefined;

  /** Without `holds`, a message that would have to wait for another lane is posted at once, in the current one. */
  constructor(port: Port, holds = true) {
    this.#port = port;
    this.#holds = holds;
  }

  request(message: Outgoing): ReturnType<Port["request"]> {
    return this.#add(message, (placed) => this.#port.request(placed));
  }

  send(message: Outgoing): ReturnType<Port["send"]> {
    return this.#add(message, (placed) => this.#port.send(placed));
  }

  #add<T>(message: Outgoing, post: (message: Outgoing) => Promise<T>): Promise<T> {
    const posted = this.#held.length === 0 ? this.#tryPost(message, post, !this.#holds) : undefined;
    if (posted) return posted;
    // An application's deadline or signal ends the wait, and the port then fails the message.
    const { fixed, deadline = 0, signal } = message;
    const due = this.#port.now() + deadline;
    const end = (): void => this.#release(true);
    const cancel = fixed ? this.#port.after(deadline, end) : undefined;
    const forget = signal && onAbort(signal, end);
    return new Promise((resolve) => {
      this.#held.push((force) => {
        const rest = fixed ? { ...message, deadline: Math.max(1, due - this.#port.now()) } : message;
        const later = this.#tryPost(rest, post, force);
        if (!later) return false;
        cancel?.();
        forget?.();
        resolve(later);
        return true;
      });
    });
  }

  #release(force: boolean): void {
    for (let next = this.#held[0]; next; next = this.#held[0]) {
      const posted = next(force);
      if (!posted) return;
      this.#held.shift();
    }
  }

  /** Returns undefined if the message needs another lane while earlier ones have yet to leave, unless it is forced. */
  #tryPost<T>(message: Outgoing, post: (message: Outgoing) => Promise<T>, force?: boolean): Promise<T> | undefined {
    const size = (message.value as Partial<Uint8Array>).length ?? 0;
    const load = this.#load ?? this.#enter(message.to);
    const limit = Math.min(this.#port.progress().packetSize / 2, sharedBytes);
    const fits = load.unsent + size <= limit || (size <= smallBytes && this.#unsent === 0);
    if (this.#lane === 0 && !fits) {
      if (this.#unsent === 0) this.#move(load, load.sequences.indexOf(Math.min(...load.sequences.slice(1)), 1));
      else if (!force) return undefined;
    }
    const flushes = message.relayOnly && this.#lane > 0 ? flushesOf(this.#port) : undefined;
    const slowAfter = flushes ? this.#port.now() + slowUpload : 0;
    let unsent = this.#lane === 0 ? size : 0;
    const left = (whole = true): void => {
      if (flushes && this.#port.now() > slowAfter && !whole) flushes.moved();
      if (!whole || unsent === 0) return;
      load.unsent -= unsent;
      this.#unsent -= unsent;
      unsent = 0;
      this.#release(false);
    };
    const settled = (failed: boolean): void => {
      left();
      if (--this.#inFlight > 0) return;
      if (failed) flushes?.failed();
      this.#exit(load);
    };
    load.unsent += unsent;
    this.#unsent += unsent;
    this.#inFlight++;
    const tellAll = (whole: boolean): void => {
      left(whole);
      message.left?.(whole);
    };
    const result = post({
      ...message,
      lane: this.#lane > 0 ? `hyroute.upload-${this.#lane}` : undefined,
      left: tellAll,
    });
    result.then(
      () => settled(false),
      () => settled(true),
    );
    return result;
  }

  #enter(to: string): Load {
    const byPeer = loads.get(this.#port) ?? new Map<string, Load>();
    this.#peer = to.split("/", 4).join("/");
    const load = byPeer.get(this.#peer) ?? { unsent: 0, sequences: Array<number>(1 + uploadLanes).fill(0) };
    loads.set(this.#port, byPeer.set(this.#peer, load));
    load.sequences[0]!++;
    this.#load = load;
    return load;
  }

  #move(load: Load, lane: number): void {
    load.sequences[this.#lane]!--;
    load.sequences[lane]!++;
    this.#lane = lane;
  }

  #exit(load: Load): void {
    load.sequences[this.#lane]!--;
    this.#lane = 0;
    this.#load = undefined;
    if (load.sequences.every((count) => count === 0)) loads.get(this.#port)!.delete(this.#peer);
  }
}
