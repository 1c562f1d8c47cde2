import { type Deferred, deferred, inMicrotask } from "../../base/async.ts";
import { type Bytes, fromUtf8, utf8 } from "../../base/bytes.ts";
import { decode as decodeCbor } from "../../base/cbor.ts";
import { parseJson, rewriteJson } from "../../base/exact-json.ts";
import { inCurrentZone } from "../../base/frameworks.ts";
import { HoldUpMonitor, holdUpWarning } from "../../base/hold-up.ts";
import type { Path } from "../../base/lines.ts";
import { report } from "../../base/report.ts";
import { formBytes, formCbor, formText } from "../../base/value.ts";
import type { Port } from "../port.ts";
import { sleep } from "../waiting.ts";
import type { Member, RoomEvents, RoomMessage } from "./types.ts";
import { type Batch, maxBacklog, Reader } from "./wire.ts";

const itemOverhead = 256;
// How long a leave event waits for the first message handler, if the member has unread messages.
const lateHandlerWait = 2000;

type Name = keyof RoomEvents;
type Handler = (event: never) => unknown;
interface Messages {
  name: "message";
  member: Member;
  batch: Batch;
  path: Path;
  reader: Reader;
  /** See `HostTerm.serialOf`. */
  serial: number;
}
interface Place {
  size: number;
  slot: string | undefined;
  number: number;
  /** The number of the first item that this one has replaced. */
  since?: number;
}
type Item = Place & (Messages | { name: Exclude<Name, "message">; event: unknown });

/** Whether events waited for their handlers, and whether messages had none. The events themselves are not saved. */
export type SavedEvents = [waiting: boolean, unread: boolean];

/**
 * Passes a room's events to its handlers in order. Senders never wait for a handler, so if the queue overflows, its
 * messages are replaced by a `gap`.
 *
 * A latest value replaces its predecessor and goes to the end, to keep the sender's order. A slow handler would then
 * never reach some keys, so a value stays once the handler has had a later message than the first that it replaced.
 */
export class EventQueue {
  /** Called before each event other than `change`. */
  beforeEvent: (() => void) | undefined;
  /** Whether a `join` or `leave`, and all behind it, must wait until the next `schedule`. */
  holdsChanges: ((handlesHost: boolean) => boolean) | undefined;
  term = { acted: 0 };
  /** This member's ID. */
  address = "";
  readonly #label: string;
  readonly #port: Port;
  readonly #handlers: Partial<Record<Name, readonly Handler[]>> = {};
  readonly #items = new Set<Item>();
  // Messages that came up while there was no handler for them.
  readonly #unread = new Set<Item>();
  readonly #latest = new Map<string, Item>();
  // Present once a leave event has waited for a message handler.
  #lateHandler: Deferred<void> | undefined;
  // The promises of the message handlers that are running.
  #handling: Promise<unknown>[] | undefined;
  // The ID of the member whose message is being handled, and what ends the waits of the answers to it.
  #sender: string | undefined;
  readonly #answers: (() => void)[] = [];
  readonly #holdUp: HoldUpMonitor;
  #bytes = 0;
  // The numbers of the last item, and of the last one that a message handler got.
  #pushed = 0;
  #taken = 0;
  #paused = true;
  #closed = false;

  constructor(port: Port, label: string) {
    this.#label = label;
    this.#port = port;
    this.#holdUp = new HoldUpMonitor(
      port,
      () => (this.#messagesWait ? this.#handling : undefined),
      () => port.warn(holdUpWarning(label)),
    );
  }

  /** Events wait, or a handler is running. */
  get busy(): boolean {
    return this.#items.size > 0;
  }

  /** No handler would hear of a message, or of a gap in the messages. */
  get ignoresMessages(): boolean {
    return !this.#reading && !this.#handlers.gap?.length;
  }

  /** How many events no handler has had yet. */
  get waiting(): number {
    const count = (item: Item): number => (item.name === "message" ? item.reader.countMessages() : 1);
    return [...this.#unread, ...this.#items].reduce((sum, item) => sum + count(item), 0);
  }

  save(): SavedEvents {
    // Each instance tells of the host anew.
    const waiting = this.#items.size > Number(this.#latest.has("host"));
    return [waiting, this.#unread.size > 0];
  }

  restore([waiting, unread]: SavedEvents): void {
    if (waiting) this.push("gap", { member: undefined });
    else if (unread) this.#skip([]);
  }

  on(name: Name, handler: Handler): () => void {
    const own: Handler = inCurrentZone((event) => handler(event)); // the same function may be added twice
    this.#handlers[name] = [...(this.#handlers[name] ?? []), own];
    if (name === "message") this.#lateHandler?.resolve();
    this.schedule();
    return () => {
      this.#handlers[name] = this.#handlers[name]?.filter((other) => other !== own);
    };
  }

  /** Calls the handlers now, and returns the promises that they return. */
  emit<N extends Name>(name: N, event: RoomEvents[N]): Promise<unknown>[] | undefined {
    if (name !== "change") this.beforeEvent?.();
    let pending: Promise<unknown>[] | undefined;
    for (const handler of this.#handlers[name] ?? []) {
      try {
        const result = handler(event as never) as PromiseLike<unknown> | undefined;
        if (typeof result?.then === "function")
          pending = [...(pending ?? []), Promise.resolve(result).catch(this.#failed)];
      } catch (cause) {
        this.#failed(cause);
      }
    }
    return pending;
  }

  /** Queues an event. It replaces a queued one with the same `slot`. */
  push<N extends Exclude<Name, "message">>(name: N, event: RoomEvents[N], slot?: string): void {
    const state = rewriteJson((event as Partial<Member> | undefined)?.state);
    this.#add({ name, event, slot, number: ++this.#pushed, size: itemOverhead + utf8(state).length });
  }

  pushBatch(member: Member, batch: Batch, path: Path, serial = 0): void {
    const { key, to, body } = batch;
    const slot = key ? `${member.id} ${to} ${key}` : undefined;
    this.#add({
      name: "message",
      member,
      batch,
      path,
      serial,
      slot,
      number: ++this.#pushed,
      reader: new Reader(body),
      size: body.length + itemOverhead,
    });
  }

  /** The wait of a send to a member. If a handler answers that member, the wait also ends when messages wait for it. */
  unlessHoldingUp({ id }: Member, wait: Promise<void>): Promise<void> {
    if (id !== this.#sender) return wait;
    const { promise, resolve, reject } = deferred();
    wait.then(resolve, reject);
    this.#answers.push(resolve);
    if (this.#handling) this.#releaseAnswers();
    return promise;
  }

  /** Begins to call handlers. */
  start(): void {
    this.#paused = false;
    this.schedule();
  }

  close(): void {
    this.#closed = true;
    this.#lateHandler?.resolve();
    this.#discard(() => true);
  }

  get #reading(): boolean {
    return !!this.#handlers.message?.length;
  }

  get #messagesWait(): boolean {
    for (const items of [this.#unread, this.#items]) {
      for (const item of items) if (item.name === "message" && item.reader.more) return true;
    }
    return false;
  }

  #noteBacklog(): void {
    this.#holdUp.start();
    this.#releaseAnswers();
  }

  #releaseAnswers(): void {
    if (this.#answers.length === 0 || !this.#messagesWait) return;
    for (const release of this.#answers.splice(0)) release();
  }

  #endHandling(): void {
    this.#handling = undefined;
    this.#sender = undefined;
    this.#answers.length = 0;
  }

  #add(item: Item): void {
    if (this.#closed) return;
    if (this.#bytes > maxBacklog) {
      this.#discard(({ name }) => name === "message" || name === "gap");
      if (this.#bytes > maxBacklog / 2) this.#discard(() => true);
      this.push("gap", { member: undefined });
    }
    if (item.slot) this.#replace(item.slot, item);
    this.#items.add(item);
    this.#bytes += item.size;
    if (this.#handling) this.#noteBacklog();
    this.schedule();
  }

  // Removes the slot's older item, unless other messages have overtaken the slot.
  #replace(slot: string, successor: Item): void {
    const old = this.#latest.get(slot);
    this.#latest.set(slot, successor);
    if (!old) return;
    const since = old.since ?? old.number;
    if (since <= this.#taken) return;
    successor.since = since;
    this.#remove(old);
  }

  #remove(item: Item | undefined): void {
    if (!item || !(this.#items.delete(item) || this.#unread.delete(item))) return;
    this.#bytes -= item.size;
    if (item.slot && this.#latest.get(item.slot) === item) this.#latest.delete(item.slot);
  }

  #discard(unwanted: (item: Item) => boolean): void {
    for (const item of [...this.#unread, ...this.#items]) if (unwanted(item)) this.#remove(item);
  }

  /** Passes on the events that are due. */
  schedule(): void {
    if (this.#paused) return;
    this.#paused = true;
    inMicrotask(() => void this.#drain());
  }

  async #drain(): Promise<void> {
    const source = (): Set<Item> => (this.#reading && this.#unread.size > 0 ? this.#unread : this.#items);
    for (let items = source(); items.size > 0; items = source()) {
      for (const item of items) {
        if (items !== source()) break;
        if (item.name === "message") {
          // The node may have made this copy, so it is judged as if its member had sent it straight here.
          const verdict = this.#port.admitsCopy?.(item.member.id, this.address, item.member.user);
          const refused = verdict && !(await verdict.catch(() => false));
          if (refused) this.#remove(item);
          while (item.reader.more && this.#reading && items.has(item)) {
            this.#taken = item.number;
            this.#sender = item.member.id;
            this.#handling = this.#deliver(item);
            if (this.#handling) {
              if (item.reader.more || this.#items.size + this.#unread.size > 1) this.#noteBacklog();
              await Promise.all(this.#handling);
            }
            this.#endHandling();
          }
          if (!item.reader.more) this.#remove(item);
          else if (this.#items.delete(item)) this.#unread.add(item);
        } else {
          this.beforeEvent?.();
          if (this.#isHeld(item)) {
            this.#paused = false;
            return;
          }
          const overtaken = item.name === "leave" ? this.#overtakenBy(item.event as Member) : [];
          if (overtaken.length > 0 && !this.#lateHandler) {
            this.#lateHandler = deferred();
            await sleep(this.#port, lateHandlerWait, this.#lateHandler.promise);
            break;
          }
          if (overtaken.length > 0) this.#skip(overtaken);
          this.#remove(item);
          this.#announce(item.name, item.event);
        }
      }
    }
    this.#paused = false;
  }

  #isHeld({ name }: Item): boolean {
    return (name === "join" || name === "leave") && !!this.holdsChanges?.(!!this.#handlers.host?.length);
  }

  /** The unread messages of a member, if a handler is about to hear that it has left. */
  #overtakenBy({ id }: Member): Item[] {
    if (!this.#handlers.leave?.length) return [];
    return [...this.#unread].filter((item) => item.name === "message" && item.member.id === id);
  }

  // A later message handler gets one gap in their place.
  #skip(messages: Item[]): void {
    const gap: Item = { name: "gap", event: { member: undefined }, slot: "skipped", number: 0, size: 0 };
    for (const item of [...messages, this.#latest.get("skipped")]) this.#remove(item);
    this.#latest.set("skipped", gap);
    this.#unread.add(gap);
  }

  #announce(name: Name, event: unknown): void {
    if (name === "gap" && this.#reading && !this.#handlers.gap?.length)
      console.warn(`hyroute: ${this.#label}: messages were missed; handle the gap event to resynchronise`);
    this.emit(name, event as never);
  }

  /** Hands over the next message of a batch. */
  #deliver(item: Messages): Promise<unknown>[] | undefined {
    try {
      const { form, bytes } = item.reader.message();
      // A predecessor's message must not undo what this member has since sent as the host.
      const fromHost = item.serial > this.term.acted;
      return this.emit("message", messageOf(item, decode(form, bytes), fromHost));
    } catch (cause) {
      this.#unreadable(item, cause);
      return undefined;
    }
  }

  #unreadable({ member }: Messages, cause: unknown): void {
    this.#port.warn({ code: "bad-input", text: `${this.#label}: cannot read a message from ${member.address}`, cause });
    this.#announce("gap", { member });
  }

  readonly #failed = (cause: unknown): void => {
    // Leaving rejects the calls that handlers await. That is a normal shutdown.
    if (this.#closed && (cause as { code?: string } | undefined)?.code === "closed") return;
    this.#port.warn({ code: "listener", text: `a handler of ${this.#label} threw`, cause });
    report(cause);
  };
}

function messageOf({ member, batch, path }: Messages, value: unknown, fromHost: boolean): RoomMessage {
  const { address: from, user, info } = member;
  const latest = batch.key || undefined;
  return { value, member, from, user, info, path, broadcast: batch.to === 0, latest, fromHost };
}

export function decode(form: number, bytes: Bytes): unknown {
  // A copy, so that the value's `buffer` holds nothing else.
  if (form === formBytes) return bytes.slice();
  if (form === formCbor) return decodeCbor(bytes);
  const text = fromUtf8(bytes);
  if (text === undefined) throw new TypeError("the text is not valid UTF-8");
  return form === formText ? text : parseJson(text);
}
