// The feeds of topics and logs, which carry numbered items (docs/internals/feeds.md).
import { type Bytes, fromUtf8, hex } from "../base/bytes.ts";
import { readVarint } from "../base/frame.ts";
import type { Port } from "./port.ts";
import { SocketFeed } from "./socket-feed.ts";

const headKind = 1;
const bodyKind = 2;
const positionKind = 3;

/** A topic's message or a log's page. */
export interface Item<Head> {
  readonly number: number;
  readonly follows: number;
  /** In a topic's history, or 0. */
  readonly position: number;
  /** May be shared with other items. */
  readonly head: Head;
  readonly body: Bytes;
}

export interface Packet<Head> {
  /** None if the session has repeated the packet. */
  readonly items: Item<Head>[];
  readonly prompt: boolean;
  readonly onSocket: boolean;
}

export interface SessionPacket {
  /** A consumer's epoch, or a log's reader. */
  readonly owner: number;
  readonly stream: number;
  readonly position: number;
  readonly records: Bytes;
}

/** Undefined if a service's message is no packet of a feed. */
export function readSessionPacket(bytes: Bytes): SessionPacket | undefined {
  if (bytes[0] !== 0) return undefined;
  const [owner, afterOwner] = readNumber(bytes.subarray(1));
  const [stream, afterStream] = readNumber(afterOwner);
  const [position, records] = readNumber(afterStream);
  return { owner, stream, position, records };
}

/** Joins the packets from the session and from the socket, and decodes them. */
export class ItemFeed<Head> {
  owner = 0;
  stream = 0;
  /** The index of the first packet that has not arrived. */
  next = 0;
  readonly #socket: SocketFeed;
  readonly #take: (packet: Packet<Head>) => Promise<void> | true;
  #number = 1;
  #position = 0;
  #head: Head | undefined;

  /** If `take` returns a promise, the report of a packet from the socket waits for it. */
  constructor(port: Port, take: (packet: Packet<Head>) => Promise<void> | true) {
    this.#take = take;
    this.#socket = new SocketFeed(port, {
      receive: (index, records, prompt) =>
        index === this.next && take({ items: this.#decode(records, true), prompt, onSocket: true }),
    });
  }

  /** The first packet of a feed ends the previous feed. */
  receive({ owner, stream, position, records }: SessionPacket): void {
    const index = Math.floor(position / 2);
    if (index === 0 && stream !== this.stream) {
      this.owner = owner;
      this.stream = stream;
      this.next = 0;
      this.#number = 1;
      this.#position = 0;
    }
    if (stream !== this.stream) return;
    const items = index === this.next ? this.#decode(records, false) : [];
    void this.#take({ items, prompt: position % 2 === 1, onSocket: false });
  }

  stop(): void {
    this.#socket.stop();
  }

  #decode(records: Bytes, onSocket: boolean): Item<Head>[] {
    const items: Item<Head>[] = [];
    let follows = 0;
    for (let rest = records; rest.length > 0;) {
      const [tag, afterTag] = readNumber(rest);
      const kind = tag % 4;
      const content = afterTag.subarray(0, (tag - kind) / 4);
      rest = afterTag.subarray(content.length);
      if (kind === headKind) {
        this.#head = JSON.parse(fromUtf8(content)!);
      } else if (kind === bodyKind) {
        const body = new Uint8Array(content);
        items.push({ number: this.#number, follows, position: this.#position, head: this.#head!, body });
        this.#number++;
        if (this.#position > 0) this.#position++;
        follows = 0;
      } else if (kind === positionKind) {
        const [number, afterNumber] = readNumber(content);
        this.#number = number;
        const [followed, position] = readNumber(afterNumber);
        follows = followed;
        this.#position = position.length > 0 ? readNumber(position)[0] : 0;
      } else if (!onSocket) {
        const [feed, key] = readNumber(content);
        this.#socket.replace({ feed, key: hex(key) || undefined });
      }
    }
    this.next++;
    return items;
  }
}

export function readNumber(bytes: Bytes): [value: number, rest: Bytes] {
  const number = readVarint(bytes, 0);
  if (!number) throw new Error("malformed feed packet");
  return [number[0], bytes.subarray(number[1])];
}
