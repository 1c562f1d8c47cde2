import { concat } from "../../base/bytes.ts";
import type { Port } from "../port.ts";
import { maxBody } from "./packet.ts";
import { bytesOf, type Source } from "./source.ts";

// How many milliseconds a chunk may wait for more. A source that takes longer for a chunk is not waited for.
const maxWait = 2;

type Clock = Pick<Port, "now" | "after">;
type Read = ReturnType<Source["read"]>;

/**
 * Reads a source, and joins the small chunks that it yields in quick succession, because a packet costs about the same
 * whatever its size. In workerd, for example, a request's body comes in chunks of 4 KiB.
 */
export class Coalescer {
  readonly #source: Pick<Source, "read">;
  readonly #clock: Clock;
  // The read that did not become part of the last result.
  #ahead: Read | undefined;

  constructor(source: Pick<Source, "read">, clock: Clock) {
    this.#source = source;
    this.#clock = clock;
  }

  async read(): Read {
    const deadline = this.#clock.now() + maxWait;
    const result = await (this.#ahead ?? this.#source.read());
    this.#ahead = undefined;
    const bytes = result.done ? undefined : bytesOf(result.value);
    // In a hidden tab, a timer can take a second or more.
    if (!bytes || bytes.length >= maxBody / 2 || globalThis.document?.hidden) return result;
    return this.#clock.now() < deadline ? { value: await this.#join(bytes, deadline) } : result;
  }

  async #join(first: Uint8Array, deadline: number): Promise<Uint8Array> {
    // Each chunk is copied before the next read, for which the source may use the same memory.
    const chunks = [new Uint8Array(first)];
    let size = first.length;
    let stopWaiting: () => void;
    const cancelTimer = this.#clock.after(maxWait, () => stopWaiting());
    do {
      // The next `read` reports the end, a failure, or a chunk that is not bytes.
      const next = await new Promise<Awaited<Read> | undefined>((resolve) => {
        stopWaiting = () => resolve(undefined);
        this.#ahead = this.#source.read();
        this.#ahead.then(resolve, stopWaiting);
      });
      const bytes = next?.done ? undefined : bytesOf(next?.value);
      if (!bytes || size + bytes.length > maxBody) break;
      this.#ahead = undefined;
      chunks.push(new Uint8Array(bytes));
      size += bytes.length;
    } while (this.#clock.now() < deadline);
    cancelTimer();
    return concat(chunks);
  }
}
