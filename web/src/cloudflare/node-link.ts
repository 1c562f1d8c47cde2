import { inMicrotask, startTimer } from "../base/async.ts";
import type { Bytes } from "../base/bytes.ts";
import { messageOf } from "../base/errors.ts";
import type { ResumePoint } from "../stored-session.ts";
import { splitBatch } from "./batch.ts";
import type { HibernatableSocket, ObjectState } from "./platform.ts";
import { SentAcks } from "./sent-acks.ts";
import { type SocketData, type SocketFacts, SocketState } from "./socket-state.ts";
import type { SqlStore } from "./sql-store.ts";
import { attached, platformObject, replaceMethods } from "./stand-ins.ts";

declare const WebSocketPair: new () => { 0: WebSocket; 1: HibernatableSocket };

const tag = "hyroute";
const closeNormal = 1000;
const closeLost = 1006;
const closeReplaced = 4001;

/** Lives as long as its socket, across hibernation. The optional parts are there while the runtime is suspended. */
interface Attachment {
  hyroute: { domain: string; resume?: ResumePoint | undefined; facts?: SocketFacts | undefined };
}

/** The runtime's side of the link: as much of a WebSocket as it uses. */
interface Port {
  onmessage?: ((event: { data: SocketData }) => void) | null;
  onclose?: ((event: { code: number }) => void) | null;
  onerror?: ((event: { message: string }) => void) | null;
}

interface Connection {
  socket: HibernatableSocket;
  domain: string;
  state: SocketState;
  queue: SocketData[];
  greeted: boolean;
  /** The node has had its `open` from an earlier instance, so the runtime's is answered here. */
  resuming: boolean;
  /** See `skipFarewell`. */
  skipsFarewell?: true;
}

export function isNodeSocket(socket: WebSocket): boolean {
  return !!attachmentOf(socket);
}

/** Leaves the node's socket out of `ctx.getWebSockets`, so that the application's broadcasts do not reach it. */
export function hideNodeSockets(ctx: ObjectState): void {
  const allSockets = socketFinder(ctx);
  replaceMethods(ctx, {
    getWebSockets(wanted) {
      const hidden = nodeSockets(ctx);
      return allSockets(wanted).filter((socket) => !hidden.includes(socket));
    },
  });
}

function nodeSockets(ctx: ObjectState): HibernatableSocket[] {
  return socketFinder(ctx)(tag).filter(isNodeSocket);
}

/** The platform's own `getWebSockets`. */
function socketFinder(given: ObjectState): ObjectState["getWebSockets"] {
  const ctx = platformObject(given);
  return attached(ctx, "sockets", () => ctx.getWebSockets.bind(ctx));
}

function attachmentOf(socket: WebSocket): Attachment["hyroute"] | undefined {
  return ((socket as HibernatableSocket).deserializeAttachment() as Attachment | null)?.hyroute;
}

export interface LinkHooks {
  requestDial(): Promise<void>;
  /** The socket has ended, and no other replaces it. */
  lost(): void;
}

/** Presents the socket that a node opened to the object as if the runtime had opened it. */
export class NodeLink {
  readonly #sentAcks = new SentAcks();
  readonly #ctx: ObjectState;
  readonly #store: SqlStore;
  readonly #hooks: LinkHooks;
  #connection: Connection | undefined;
  #port: Port | undefined;
  #resume: ResumePoint | undefined;
  #held = true;

  constructor(ctx: ObjectState, store: SqlStore, hooks: LinkHooks) {
    this.#ctx = ctx;
    this.#store = store;
    this.#hooks = hooks;
    for (const socket of nodeSockets(ctx)) {
      const { domain, resume, facts } = attachmentOf(socket)!;
      if (resume && socket.readyState === 1) {
        const state = new SocketState(store, facts ?? store.getJson("socket"));
        this.#use(socket, domain, state, true).queue.push(state.handshake(domain, crypto.randomUUID()));
        this.#resume = resume;
      } else close(socket, closeNormal);
    }
  }

  get connected(): boolean {
    return !!this.#connection;
  }

  /** The runtime is waiting for the node to dial. */
  get connecting(): boolean {
    return !!this.#port && !this.#connection;
  }

  /** The node has dialled, and the runtime has yet to take the socket. */
  get unused(): boolean {
    return !this.#port && !!this.#connection;
  }

  /** The class to pass to `connect`, which waits for its first attempt: that fails after `firstWait` ms. */
  socketClass(home: URL, firstWait: number): typeof WebSocket {
    const link = this;
    let wait: number | undefined = firstWait;
    this.#held = true;
    return class implements Port {
      static readonly supervised = true;
      readonly readyState = 1;
      readonly bufferedAmount = 0;
      readonly supervised = true;
      onmessage = null;

      constructor(url: string) {
        if (url !== home.href) throw new Error("a HyrouteObject connects only to the node of its own domain");
        link.#attach(this, wait);
        wait = undefined;
      }

      send(data: string | Bytes): void {
        if (link.#port === this) link.#send(data);
      }

      close(): void {
        if (link.#port === this) link.#end(closeNormal);
      }
    } as unknown as typeof WebSocket;
  }

  /** Replaces the current socket, which may be dead. Returns the node's end of the new one. */
  accept(domain: string): WebSocket {
    if (this.#connection) this.#end(closeReplaced);
    const { 0: theirs, 1: ours } = new WebSocketPair();
    this.#ctx.acceptWebSocket(ours, [tag]);
    this.#use(ours, domain, new SocketState(this.#store), false);
    this.#mark(undefined);
    return theirs;
  }

  owns(socket: WebSocket): boolean {
    return this.#connection?.socket === platformObject(socket);
  }

  /** Whether the runtime's message tells the other side nothing new. When resuming, its `open` does not even leave. */
  repeats(data: string | Bytes): boolean {
    return !!this.#connection?.resuming || isAboutKeys(data) || this.#sentAcks.repeats(data);
  }

  tellListening(listening: boolean): void {
    const socket = this.#connection?.socket;
    if (socket?.readyState === 1) socket.send(listening ? "listening" : "not listening");
  }

  received(data: SocketData): void {
    this.#connection?.queue.push(...splitBatch(data));
    this.#drain();
    if (this.#connection?.state.needsRenewal) this.closed();
  }

  closed(): void {
    this.#end(closeNormal);
  }

  /** Closes the socket so that the node does not dial again. */
  dismiss(): void {
    this.#end(closeReplaced);
  }

  /** Lets the socket end as in an eviction. The node takes a runtime's farewell for a failed start, and pauses. */
  skipFarewell(): void {
    if (this.#connection) this.#connection.skipsFarewell = true;
  }

  /** Passes on more than the handshake from now on: the application has its listeners in place. */
  release(): void {
    this.#held = false;
    this.#drain();
  }

  /** Lets the next instance continue on this socket. */
  suspend(resume: ResumePoint): void {
    this.#mark(resume, this.#connection?.state.save());
  }

  /** Takes back the last `suspend`, and returns its argument. */
  resume(): ResumePoint | undefined {
    const point = this.#resume;
    if (point) this.#mark(undefined);
    return point;
  }

  #mark(resume: ResumePoint | undefined, facts?: SocketFacts): void {
    const connection = this.#connection;
    this.#resume = connection && resume;
    if (!connection) return;
    connection.socket.serializeAttachment({
      hyroute: { domain: connection.domain, resume, facts },
    } satisfies Attachment);
  }

  #use(socket: HibernatableSocket, domain: string, state: SocketState, resuming: boolean): Connection {
    this.#connection = { socket, domain, state, queue: [], greeted: false, resuming };
    return this.#connection;
  }

  #attach(port: Port, wait: number | undefined): void {
    const fail = (message: string) => this.connecting && this.#port === port && port.onerror?.({ message });
    this.#port = port;
    if (this.#connection) inMicrotask(() => this.#drain());
    else this.#hooks.requestDial().catch((cause) => fail(messageOf(cause)));
    if (this.connecting && wait !== undefined) startTimer(wait, () => fail("the node has not connected yet"));
  }

  #send(data: string | Bytes): void {
    const connection = this.#connection;
    if (connection?.resuming) {
      connection.resuming = false;
      connection.queue.unshift(...connection.state.replay(data as string));
      inMicrotask(() => this.#drain());
    } else if (connection?.skipsFarewell && isFarewell(data)) {
      this.closed();
    } else if (connection?.socket.readyState === 1) {
      this.#sentAcks.add(data);
      connection.socket.send(data);
    }
  }

  #drain(): void {
    while (this.#port && this.#connection?.queue.length) {
      const connection = this.#connection;
      if (connection.greeted && (this.#held || connection.resuming)) return;
      connection.greeted = true;
      const data = connection.state.observe(connection.queue.shift()!);
      this.#port.onmessage?.({ data });
    }
  }

  #end(code: number): void {
    const port = this.#port;
    const lost = this.connected && code !== closeReplaced;
    this.resume();
    if (this.#connection) close(this.#connection.socket, code);
    this.#connection = this.#port = undefined;
    if (lost) this.#hooks.lost();
    // No close is final for the runtime: the platform guarantees that there is no second instance.
    port?.onclose?.({ code: closeLost });
  }
}

// A lookup, an offer or a new prekey. If its keys are lost, the next offer repairs that.
function isAboutKeys(data: string | Bytes): boolean {
  return (
    typeof data === "string" && /^\{"id":0,"type":"\w+","from":"[^"]+","to":"(?:mn:\/session|[^"]+\/keys)"/.test(data)
  );
}

function isFarewell(data: string | Bytes): boolean {
  return typeof data === "string" && /^\{"id":\d+,"type":"close","from":"[^"]+","to":"mn:\/session"/.test(data);
}

function close(socket: WebSocket, code: number): void {
  try {
    socket.close(code);
  } catch {
    // It is closed already.
  }
}
