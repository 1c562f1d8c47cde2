import type { HyrouteError } from "../base/errors.ts";
import type { RoomStats } from "../base/room-stats.ts";
import type { Layer, Port, Work } from "../layers/port.ts";
import { DestinationService } from "../layers/queues/destination-service.ts";
import { isControlRequest } from "../layers/queues/requests.ts";
import { Rooms } from "../layers/rooms/room.ts";
import { restoreChanges } from "../layers/rooms/stored/restored.ts";
import { packetCode } from "../layers/rooms/wire.ts";
import { controlCode } from "../layers/streams/packet.ts";
import { type StreamHandler, StreamService } from "../layers/streams/stream-service.ts";
import { closeLayers } from "../layers/waiting.ts";
import type { Restored } from "../storage/saved-session.ts";
import type { Emitter } from "./events.ts";

/** Whether a saved message is a layer's own, and so of no interest to the application. */
export function isLayerTraffic({ from, to }: { from: string; to: string }): boolean {
  return /^runtime:\/\/[^/]+\/[^/]+\/rooms\//.test(from) || to.endsWith("/destinations/rooms");
}

/** What the application has sent, appended or erased, of the messages that the previous run has left. */
export function restoredByApplication(port: Port, saved: readonly Restored[] = []): Restored[] {
  const changes = restoreChanges(port, saved.filter(isLayerTraffic));
  return [...saved.filter((message) => !isLayerTraffic(message) && !isControlRequest(message)), ...changes];
}

/** The layers of a runtime. Each is created on first use, so that closing waits for no other. */
export class Layers {
  readonly queues = this.#once(() => new DestinationService(this.#port));
  readonly rooms = this.#once(() => new Rooms(this.#port));
  readonly streams = this.#once(() => {
    const listeners = () => [...this.#emitter.listeners].filter(([name]) => name === "stream");
    return new StreamService(this.#port, () => listeners().map(([, handler]) => handler as StreamHandler));
  });
  readonly #port: Port;
  readonly #emitter: Emitter;
  readonly #used: Layer[] = [];
  #ended: HyrouteError | undefined;

  constructor(port: Port, emitter: Emitter) {
    this.#port = port;
    this.#emitter = emitter;
  }

  /** The layer that takes the control packets with this code, if there is one. */
  owner(code: number | undefined): Layer | undefined {
    if (code === packetCode) return this.rooms();
    return code === controlCode ? this.streams() : undefined;
  }

  stats(): { rooms: RoomStats[]; waiting: number } {
    const rooms = this.#used.find((layer) => layer instanceof Rooms)?.stats() ?? [];
    const prefetched = this.#used.find((layer) => layer instanceof DestinationService)?.waiting ?? 0;
    return { rooms, waiting: rooms.reduce((sum, room) => sum + room.waiting, prefetched) };
  }

  /** The layers that `drain` waits for. Both exist from then on, so that they begin no work unnoticed. */
  work(): Work[] {
    return [this.queues(), this.streams()];
  }

  /** Flushes and leaves. Undefined if there is nothing to wait for. */
  close(error: HyrouteError): Promise<void> | undefined {
    if (this.#ended) return undefined;
    this.#ended = error;
    return this.#used.length > 0 ? closeLayers(this.#port, this.#used) : undefined;
  }

  stop(error: HyrouteError): void {
    this.#ended = error;
    for (const layer of this.#used) layer.stop(error);
  }

  #once<T extends Layer>(create: () => T): () => T {
    let layer: T | undefined;
    return () => {
      if (layer) return layer;
      layer = create();
      if (this.#ended) layer.stop(this.#ended);
      else this.#used.push(layer);
      return layer;
    };
  }
}
