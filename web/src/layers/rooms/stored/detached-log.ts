import type { HyrouteError } from "../../../base/errors.ts";
import type { Change, Port } from "../../port.ts";
import { labelOf } from "../errors.ts";
import { loginError } from "../login-watch.ts";
import type { Secret } from "../secret.ts";
import { earlierChanges, noteChange } from "./earlier.ts";
import { Eraser } from "./erase.ts";
import { addEntry } from "./room-log.ts";
import { LogService } from "./service.ts";
import type { LogChanges } from "./types.ts";
import { Envelopes, randomId } from "./wire.ts";
import { type SharedId, Writer } from "./writer.ts";

/** Changes a log that is not open, as while the node is away before a join. It ends when nothing is pending. */
export class DetachedLog implements LogChanges {
  readonly #port: Port;
  readonly #room: string;
  readonly #service: LogService;
  readonly #writer: Writer;
  readonly #eraser: Eraser;
  readonly #end: () => void;
  readonly #isOutside: boolean;
  #pending = 0;
  #ended = false;

  constructor(port: Port, room: string, secret: Secret | undefined, outside: SharedId | undefined, ended: () => void) {
    const endpoint = port.open(`${port.self().runtime}/rooms/${randomId()}`);
    const target = { room, check: secret?.check, hold: undefined, outside: outside && (true as const) };
    const service = new LogService(port, endpoint.address, target);
    const envelopes = new Envelopes(secret);
    service.expected = true;
    this.#port = port;
    this.#room = room;
    this.#isOutside = !!outside;
    this.#service = service;
    this.#writer = new Writer(service, envelopes, false, () => undefined, outside);
    this.#writer.holdUntil(earlierChanges(port, room));
    this.#eraser = new Eraser({ port, service, envelopes, label: labelOf(room) });
    this.#end = () => {
      if (this.#ended) return;
      this.#ended = true;
      if (outside) outside.next = Math.max(outside.next, this.#writer.first + this.#writer.pending);
      endpoint.close();
      ended();
    };
  }

  changed(change: Change): void {
    if (change === "up" || change === "recheck") this.#service.repeat();
    if (change === "hide" || change === "unload") {
      this.#writer.sendAll();
      this.#eraser.sendAll();
    }
    if (change === "stop") this.#stop(this.#port.stopped()!);
  }

  /** A change that precedes a join waits as that join does: for as long as another token may come. */
  loginRefused(cause: HyrouteError): void {
    if (this.#isOutside || !this.#port.node().renewable) this.#stop(loginError(this.#port, this.#room, cause));
  }

  #stop(error: HyrouteError): void {
    this.#service.stop(error);
    this.#writer.stop();
    this.#end(); // now, or a caller that tries again would get the same error without waiting for the node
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
