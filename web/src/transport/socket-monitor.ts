import type { Timer } from "../base/async.ts";
import type { Bytes } from "../base/bytes.ts";
import type { Json } from "../base/json.ts";
import { meterTime } from "./meter.ts";
import { SocketProgress } from "./socket-progress.ts";
import { SpareSocket } from "./spare-socket.ts";
import { transferTime, Watchdog } from "./watchdog.ts";

const keepAbandoned = 15_000; // as long as an attempt to connect may take

export interface MonitorHooks {
  /** Returns the text of a probe. */
  ping(body?: Record<string, unknown>): string;
  /** Sends on the current socket, if that is live. */
  write(data: Bytes | string): void;
  nextUrl(): string;
  open(url: string): WebSocket;
  dead(silentFor: number): void;
}

/** Watches the current socket to a node: how it moves, and whether it is dead. It keeps the spare socket. */
export class SocketMonitor {
  readonly watchdog: Watchdog;
  progress: SocketProgress;
  readonly #hooks: MonitorHooks;
  #spare: SpareSocket | undefined;
  #abandoned: WebSocket | undefined;
  #abandonedTimer: Timer | undefined;
  #nonce = "";

  constructor(hooks: MonitorHooks) {
    this.#hooks = hooks;
    this.progress = new SocketProgress(hooks.write);
    this.watchdog = new Watchdog({
      probe: () => hooks.write(hooks.ping()),
      roundTrip: () => this.progress.meter.controller.roundTrip,
      dial: (settled) => this.#dial(settled),
      dead: hooks.dead,
    });
  }

  /** Forgets the previous socket. Returns the spare if that works, and closes it otherwise. */
  renew(): SpareSocket | undefined {
    const spare = this.#spare;
    this.#spare = undefined;
    this.progress = new SocketProgress(this.#hooks.write);
    if (spare?.ready) return spare;
    spare?.close();
    return undefined;
  }

  /** The socket takes frames. */
  startMeter(): void {
    const { marks, meter } = this.progress;
    if (marks) meter.mark(meterTime());
  }

  /** The socket is live. `silence` is the limit of a node that sends heartbeats, or 0. */
  start(nonce: string, silence: number): void {
    this.#nonce = nonce;
    this.watchdog.start(silence);
  }

  close(): void {
    this.watchdog.stop();
    this.#spare?.close();
    this.closeAbandoned();
  }

  /**
   * Closes a socket that is no longer used. If a spare replaces it, that waits for the spare's login. Had the watchdog
   * been wrong, the node would otherwise see a disconnect, and start a grace period.
   */
  abandon(socket: WebSocket): void {
    if (!this.#spare?.ready) {
      socket.close();
      return;
    }
    this.closeAbandoned();
    this.#abandoned = socket;
    this.#abandonedTimer = setTimeout(() => this.closeAbandoned(), keepAbandoned);
  }

  closeAbandoned(): void {
    clearTimeout(this.#abandonedTimer);
    this.#abandoned?.close();
    this.#abandoned = undefined;
  }

  /** Notes a message from the node, of which only a binary one has `bytes`. Returns true if it was a mark. */
  heard(bytes: Bytes | undefined): boolean {
    this.watchdog.heard(bytes?.length ?? 0);
    return this.progress.received(bytes);
  }

  /** Takes a message in which the node may say that a large one is on its way. */
  announced({ body }: Json): void {
    const next = body?.next;
    if (typeof next !== "number") return;
    this.watchdog.announced(next);
    this.progress.arriving(transferTime(next));
  }

  // A page sees nothing of a message until it is complete, so the spare asks whether one holds up the probe's answer.
  #dial(settled: (works: boolean) => void): () => void {
    const { ping, nextUrl, open } = this.#hooks;
    const question = { text: ping({ socket: this.#nonce }), answered: (json: Json) => this.announced(json) };
    const spare = new SpareSocket(nextUrl(), open, settled, question);
    this.#spare = spare;
    return () => spare.close();
  }
}
