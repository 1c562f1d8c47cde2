import type { Port } from "../../port.ts";
import { labelOf } from "../errors.ts";
import type { Secret } from "../secret.ts";
import { earlierChanges, noteChange } from "./earlier.ts";
import { Eraser } from "./erase.ts";
import { addEntry } from "./room-log.ts";
import { LogService } from "./service.ts";
import type { LogChanges } from "./types.ts";
import { Envelopes, randomId } from "./wire.ts";
import { Writer } from "./writer.ts";

/** Changes a log that is not open, as while the node is away before a join. It ends when nothing is pending. */
export class DetachedLog implements LogChanges {
  readonly #port: Port;
  readonly #room: string;
  readonly #writer: Writer;
  readonly #eraser: Eraser;
  readonly #end: () => void;
  #pending = 0;

  constructor(port: Port, room: string, secret: Secret | undefined, outside: true | undefined, ended: () => void) {
    const endpoint = port.open(`${port.self().runtime}/rooms/${randomId()}`);
    const target = { room, check: secret?.check, hold: undefined, outside };
    const service = new LogService(port, endpoint.address, target);
    const envelopes = new Envelopes(secret);
    service.expected = true;
    this.#port = port;
    this.#room = room;
    this.#writer = new Writer(service, envelopes, false, () => undefined);
    this.#writer.holdUntil(earlierChanges(port, room));
    this.#eraser = new Eraser({ port, service, envelopes, label: labelOf(room) });
    const unwatch = port.watch((change) => {
      if (change === "up" || change === "recheck") service.repeat();
      if (change === "hide" || change === "unload") {
        this.#writer.sendAll();
        this.#eraser.sendAll();
      }
      if (change === "stop") {
        service.stop(port.stopped()!);
        this.#writer.stop();
      }
    });
    this.#end = () => {
      unwatch();
      endpoint.close();
      ended();
    };
  }

  appendWith(value: unknown, _terms: undefined, named?: (id: string) => void): Promise<string> {
    return this.#follow(async () => addEntry(this.#writer, labelOf(this.#room), value, undefined, named));
  }

  erase(id: string): Promise<boolean> {
    return this.#follow(() => this.#eraser.erase(id, () => earlierChanges(this.#port, this.#room)));
  }

  /** Resolves when no entry is pending. */
  flush(): Promise<void> {
    return this.#writer.flush();
  }

  #follow<T>(change: () => Promise<T>): Promise<T> {
    this.#pending++;
    const outcome = change().finally(() => --this.#pending === 0 && this.#end());
    noteChange(this.#port, this.#room, outcome);
    return outcome;
  }
}
