// The packets of feeds that the node writes straight to the socket (docs/internals/feeds.md).
import type { Bytes } from "../base/bytes.ts";
import { after } from "../base/clock.ts";
import { readVarint } from "../base/frame.ts";
import { type Cipher, createCipher } from "./encryption/cipher.ts";
import { OrderedQueue } from "./encryption/ordered-queue.ts";

/** The first byte of a FEED envelope. */
export const feedKind = 4;

// How long a client may wait before it reports a packet that is not prompt.
const reportDelay = 1000;
// Far above the node's window, so only a faulty node reaches it.
const maxDecrypting = 4 << 20;
const nonceSize = 12;
// A cipher copies the nonce before its call returns, so all packets can use this buffer.
const nonce = new Uint8Array(nonceSize);
const nonceView = new DataView(nonce.buffer);

/** Applies the records of a packet. Returns false if it cannot use them, or a promise that the report waits for. */
export type FeedReceiver = (index: number, records: Bytes, prompt: boolean) => boolean | Promise<void>;

/** Sends an envelope back on the socket of a packet, unless that has ended. */
type Report = (envelope: Bytes) => void;

interface Packet {
  readonly feed: number;
  readonly index: number;
  /** Somebody waits for the report. */
  readonly prompt: boolean;
  readonly header: Bytes;
  readonly body: Bytes;
}

/** The feeds of one node. The node repeats in the session every packet that is dropped here. */
export class NodeFeeds {
  readonly #feeds = new Map<number, Feed>();

  /** Passes the packets of a feed to `receiver`. Without a key they are plaintext. Returns a function that stops it. */
  listen(number: number, key: Bytes | undefined, receiver: FeedReceiver): () => void {
    const feed = new Feed(key, receiver);
    this.#feeds.set(number, feed);
    return () => {
      feed.close();
      this.#feeds.delete(number);
    };
  }

  receive(envelope: Bytes, report: Report): void {
    const packet = readPacket(envelope);
    if (packet) this.#feeds.get(packet.feed)?.receive(packet, report);
  }
}

/** Decrypts the packets of one feed, and reports the client's position. */
class Feed {
  readonly #queue = new OrderedQueue();
  #receiver: FeedReceiver | undefined;
  #cipher: Cipher | Promise<Cipher> | undefined;
  #decrypting = 0;
  // Reports the last packet. Undefined once that is done.
  #report: (() => void) | undefined;
  #cancelTimer: (() => void) | undefined;

  constructor(key: Bytes | undefined, receiver: FeedReceiver) {
    this.#receiver = receiver;
    if (!key) return;
    const created = createCipher(key);
    this.#cipher = created;
    created.then(
      (cipher) => {
        this.#cipher = cipher;
      },
      () => this.close(),
    );
  }

  receive(packet: Packet, report: Report): void {
    if (this.#decrypting > maxDecrypting) return;
    this.#decrypting += packet.body.length;
    this.#queue.addResult(this.#open(packet), (records) => {
      this.#decrypting -= packet.body.length;
      if (records) this.#apply(packet, records, report);
    });
  }

  close(): void {
    this.#receiver = undefined;
    this.#cancelTimer?.();
  }

  #open({ index, header, body }: Packet): ReturnType<Cipher["open"]> {
    const cipher = this.#cipher;
    if (!cipher) return body;
    const open = (ready: Cipher): ReturnType<Cipher["open"]> => {
      nonceView.setBigUint64(nonceSize - 8, BigInt(index));
      return ready.open(nonce, header, body);
    };
    return cipher instanceof Promise ? cipher.then(open, () => undefined) : open(cipher);
  }

  #apply(packet: Packet, records: Bytes, report: Report): void {
    try {
      const applied = this.#receiver?.(packet.index, records, packet.prompt);
      if (typeof applied === "object") void applied.then(() => this.#advance(packet, report));
      else if (applied) this.#advance(packet, report);
    } catch {
      // An event with fields of the wrong type must not end the program.
    }
  }

  #advance({ prompt, header }: Packet, report: Report): void {
    this.#report = () => report(header);
    if (prompt) this.#sendReport();
    else this.#cancelTimer ??= after(reportDelay, () => this.#reportLate(), true);
  }

  #reportLate(): void {
    this.#cancelTimer = undefined;
    this.#sendReport();
  }

  #sendReport(): void {
    this.#report?.();
    this.#report = undefined;
  }
}

function readPacket(envelope: Bytes): Packet | undefined {
  const feed = readVarint(envelope, 1);
  const origin = feed && readVarint(envelope, feed[1]);
  const position = origin && readVarint(envelope, origin[1]);
  if (!position) return undefined;
  const [value, end] = position;
  const header = envelope.subarray(0, end);
  return { feed: feed[0], index: Math.floor(value / 2), prompt: value % 2 === 1, header, body: envelope.subarray(end) };
}
