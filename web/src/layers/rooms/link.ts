import type { HyrouteError } from "../../base/errors.ts";
import type { Port } from "../port.ts";
import { sharedBytes } from "../sequence.ts";
import type { SendLog } from "./log.ts";
import { Rounds } from "./rounds.ts";
import type { OwnBatch } from "./secret.ts";
import { type RouteOptions, UnorderedRoute } from "./unordered-route.ts";
import { type Answer, encodePacket, unorderedTarget } from "./wire.ts";

// Messages that are sent while the window is full share the next packet.
const minWindow = 8;
const packetInterval = 20;
const firstPacketSize = 12 << 10;
const maxBytes = 2 << 20;
// So many small packets need no prompt acknowledgement, and do not count against that window.
const maxLazyPackets = 32;
const maxLazyBytes = 8 << 10;
const firstRetry = 25;
const longestRetry = 1000;
const longestProbePause = 8000;

export interface LinkOptions extends RouteOptions {
  transmit(packet: Uint8Array): Promise<Answer>;
  /** Sends one way, and resolves when the receiver has taken the packet. */
  post(packet: Uint8Array, lazy: boolean): ReturnType<Port["send"]>;
  /** The receiver has not taken a packet in time. */
  expired(): void;
}

/** Sends a log to one member, or to the node, and goes back to the last acknowledgement after any failure. */
export class Link {
  /** The highest batch that the receiver has. */
  acknowledged = 0;
  /** Of the latest packet that was answered. */
  path: string | undefined;
  readonly unordered: UnorderedRoute;
  readonly #options: LinkOptions;
  readonly #log: SendLog;
  readonly #rounds: Rounds;
  #cursor = 0;
  #sent = 0;
  #packets = 0;
  #bytes = 0;
  // Of `#packets`, those that nobody waits for.
  #lazyPackets = 0;
  // The latest request, until it is answered.
  #request: Uint8Array | undefined;
  // The receiver has accepted a packet and offered this. The session's acknowledgements then replace the answers.
  #oneWay = false;
  // A member has not taken a large packet. An empty one asks what it has, until it answers.
  #unsure = false;
  #attempt = 0;
  // The log's last batch at the latest probe.
  #probed = 0;
  #retryDelay = firstRetry;
  #cancelPause: (() => void) | undefined;

  constructor(options: LinkOptions) {
    this.#options = options;
    this.#log = options.log;
    this.#rounds = new Rounds(options.log, options.ends.target);
    this.unordered = new UnorderedRoute(options);
  }

  /** The receiver needs no batch up to this one. */
  get settled(): number {
    return this.acknowledged >= this.#sent ? this.#cursor : this.acknowledged;
  }

  /** The receiver may have packets whose acknowledgement it keeps back. */
  get unconfirmed(): boolean {
    return this.#lazyPackets > 0;
  }

  // The window allows a packet for each `packetInterval` of the round trip, unless the uplink has shown to be slow,
  // where fewer and larger packets cost less.
  get #windowOpen(): boolean {
    const { port } = this.#options;
    const extra = this.#packets - this.#lazyPackets + 1 - minWindow;
    if (extra <= 0) return true;
    const { roundTrip, packetSize } = port.progress();
    return extra * packetInterval <= roundTrip && packetSize >= firstPacketSize;
  }

  /** Sends an empty packet, so that a direct connection is set up before the first message. */
  greet(): void {
    const attempt = this.#attempt;
    this.#sendEmpty().then(
      ({ oneWay }) => {
        if (attempt === this.#attempt) this.#oneWay = !!oneWay;
      },
      () => undefined,
    );
  }

  /** Has the receiver acknowledge now. Acknowledgements are cumulative, so an empty packet does that. */
  hurry(): void {
    if (this.unconfirmed && this.#oneWay) this.#send([], this.#sent);
  }

  /** Sends an empty packet, whose answer tells the path, if one is due. */
  probe(): void {
    if (
      this.#cancelPause ||
      this.#packets > 0 ||
      this.path === "direct" ||
      (this.path && this.#probed === this.#log.last)
    )
      return;
    const attempt = this.#attempt;
    this.#probed = this.#log.last;
    this.#packets++;
    const finish = (answer?: Answer): void => {
      this.#packets--;
      if (attempt !== this.#attempt) return;
      this.path = answer?.path ?? this.path;
      if (this.path === "direct") this.#retryDelay = firstRetry;
      else this.#pause(this.path ? longestProbePause : longestRetry);
      this.#options.changed();
    };
    this.#sendEmpty().then(finish, () => finish());
  }

  /** Sends what the window allows. A packet ends once it has `maxMessages`. `all` holds no value back. */
  pump(maxMessages = Infinity, all = false): void {
    const ordinary = all || this.#log.lastUnordered <= this.settled;
    const limit = ordinary ? this.#log.last : this.unordered.pump(this.acknowledged);
    if (this.#unsure && !this.#cancelPause && this.#packets === 0) this.#send([], this.#sent);
    while (
      !this.#cancelPause &&
      !this.#unsure &&
      this.#cursor < limit &&
      this.#windowOpen &&
      !(this.#oneWay && this.#request) && // a one-way packet could overtake it
      this.#bytes < maxBytes
    ) {
      const { batches, cursor } = this.#rounds.read(this.#cursor, limit, maxMessages);
      const after = this.#sent;
      this.#cursor = cursor;
      if (batches.length === 0) return;
      this.#sent = batches.at(-1)!.seq;
      this.#send(batches, after);
    }
  }

  close(): void {
    this.#attempt++;
    this.#cancelPause?.();
  }

  #sendEmpty(): Promise<Answer> {
    return this.#options.transmit(encodePacket({ ...this.#options.ends, after: 0, batches: [] }));
  }

  #send(batches: OwnBatch[], after: number): void {
    const { sender, target } = this.#options.ends;
    const keyed = batches.filter((batch) => batch.key);
    const marked = target === 0 && keyed.length > 0 && keyed.every((batch) => batch.unordered);
    const packet = encodePacket({ sender, target: marked ? unorderedTarget : target, after, batches });
    const [attempt, sent, size, oneWay] = [this.#attempt, this.#sent, packet.length, this.#oneWay];
    const fits = this.#lazyPackets < maxLazyPackets && this.#bytes + size <= maxLazyBytes;
    const timed = this.unordered.sending(batches, size, this.#bytes);
    const lazy = oneWay && batches.length > 0 && fits && !timed;
    const count = (change: number): void => {
      this.#packets += change;
      this.#bytes += change * size;
      if (lazy) this.#lazyPackets += change;
    };
    count(1);
    if (!oneWay) this.#request = packet;
    const finish = (answer?: Answer): void => {
      const last = answer?.last ?? this.acknowledged;
      const large = this.#bytes > sharedBytes && target !== 0;
      if (timed) this.unordered.finished();
      count(-1);
      if (this.#request === packet) this.#request = undefined;
      if (attempt === this.#attempt) {
        this.#unsure = !answer && (this.#unsure || large);
        this.path = answer?.path ?? this.path;
        this.#oneWay = !!answer?.oneWay && last >= sent;
        if (last >= sent && !this.#unsure) this.#advance(Math.min(last, this.#log.last));
        else this.#rewind(last);
      }
      this.#options.changed();
    };
    const failed = ({ code }: HyrouteError): void => {
      if (code === "expired" && attempt === this.#attempt) this.#options.expired();
      finish();
    };
    if (oneWay)
      this.#options.post(packet, lazy).then((took) => finish({ last: sent, path: took?.path, oneWay }), failed);
    else this.#options.transmit(packet).then(finish, failed);
  }

  // The receiver may be ahead of this link, if another route has served it.
  #advance(last: number): void {
    this.acknowledged = Math.max(this.acknowledged, last);
    this.#cursor = Math.max(this.#cursor, last);
    this.#sent = Math.max(this.#sent, last);
    this.#rounds.acknowledge(last);
    this.#retryDelay = firstRetry;
  }

  #rewind(last: number): void {
    this.#attempt++;
    this.acknowledged = this.#cursor = this.#sent = last;
    this.#rounds.rewind(last);
    this.#pause(longestRetry);
  }

  #pause(longest: number): void {
    const delay = Math.min(this.#retryDelay, longest);
    this.#cancelPause = this.#options.port.after(delay, () => {
      this.#cancelPause = undefined;
      this.#options.changed();
    });
    this.#retryDelay = 2 * delay;
  }
}
