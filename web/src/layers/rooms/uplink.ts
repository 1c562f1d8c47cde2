import type { Port } from "../port.ts";

/** The slowest link that rooms wait for. */
export const slowBytesPerMs = 16;

const uplinks = new WeakMap<Port, Uplink>();

/** The bytes in flight from all rooms and logs of a runtime. They share one connection, and leave in order. */
export class Uplink {
  #bytes = 0;

  static of(port: Port): Uplink {
    const uplink = uplinks.get(port) ?? new Uplink();
    uplinks.set(port, uplink);
    return uplink;
  }

  /** The milliseconds that those bytes take on a slow link. Nothing tells how far a single message has got. */
  get delay(): number {
    return Math.floor(this.#bytes / slowBytesPerMs);
  }

  /** Counts the bytes of an upload from before it starts until it has ended. */
  carry<T>(bytes: number, upload: () => Promise<T>): Promise<T> {
    const end = (): void => {
      this.#bytes -= bytes;
    };
    this.#bytes += bytes;
    const result = upload();
    result.then(end, end);
    return result;
  }
}
