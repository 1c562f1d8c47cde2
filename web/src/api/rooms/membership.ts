import { HyrouteError } from "../../errors.ts";
import type { Inbox } from "../../inbox.ts";
import type { Message } from "../../message.ts";
import { deferred, waitAtMost } from "../async.ts";
import type { Client, Layer } from "../client.ts";
import { EventQueue } from "./event-queue.ts";
import { Publisher } from "./publisher.ts";
import { labelOf, Registration, roomError } from "./registration.ts";
import { Roster } from "./roster.ts";
import { type Feed, type FeedRecord, readFeed, readPacket } from "./wire.ts";

const flushTimeout = 10_000;
const complaintInterval = 10_000;
// A limit or a policy holds packets back. Other failures pass by themselves.
const blockedBySettings = /-limit$|^refused$|^no-peer-connection$/;

/** One member's endpoint. It passes what arrives to the parts of the room, and ends them. */
export class Membership implements Layer {
  readonly events: EventQueue;
  readonly roster: Roster;
  readonly publisher: Publisher;
  readonly registration: Registration;
  /** Resolves when the member list is known and the others know of this member. */
  readonly ready = deferred();
  /** Settles when the messages that wait for a Blob or the CBOR codec have reached the publisher. */
  encoding: Promise<unknown> | undefined;
  /** Why the room takes no more calls. */
  ended: HyrouteError | undefined;
  /** See `Room.incompleteUntil`. */
  incompleteUntil = 0;
  readonly #client: Client;
  readonly #name: string;
  readonly #inbox: Inbox;
  #joined = false;
  #nextFeed = 0;
  #complained = -complaintInterval;
  #leaving: Promise<void> | undefined;

  constructor(client: Client, name: string, address: string, state: unknown, directLimit: number) {
    const runtime = client.options.home.url;
    const id = `${runtime}/rooms/${Math.random().toString(36).slice(2)}`;
    this.#client = client;
    this.#name = name;
    this.#inbox = client.endpoints.open(id, (message) => this.#receive(message));
    this.events = new EventQueue(labelOf(name), client.warn);
    this.roster = new Roster({ id, address, runtime, user: undefined, state }, this.events);
    this.publisher = new Publisher(this.roster, directLimit, (to, packet) => this.#transmit(to, packet));
    this.registration = new Registration(client, name, this.roster, {
      changed: () => this.changed(),
      refused: (error) => this.stop(error),
    });
    client.layers.add(this);
    globalThis.document?.defaultView?.addEventListener("pagehide", this.#unload);
  }

  changed(): void {
    if (!this.ended) this.events.emit("change", undefined);
  }

  owns(inbox: Inbox): boolean {
    return inbox === this.#inbox;
  }

  leave(): Promise<void> {
    if (!this.ended) this.#leaving = this.#leave();
    return Promise.resolve(this.#leaving);
  }

  stop(error: HyrouteError): void {
    this.#end(error, error);
    this.registration.stop(error);
    this.publisher.stop(error);
    this.#client.layers.delete(this);
    this.#client.endpoints.close(this.#inbox);
    globalThis.document?.defaultView?.removeEventListener("pagehide", this.#unload);
  }

  // Spares the others the grace period. No answer can be awaited, so unconfirmed messages count as lost.
  readonly #unload = ({ persisted }: PageTransitionEvent): void => {
    if (persisted) return;
    void this.publisher.flush();
    void this.registration.leave(!this.publisher.idle);
    this.#client.loop.hurry();
  };

  #end(cause: HyrouteError, error?: HyrouteError): void {
    if (this.ended) return;
    this.ended = cause;
    this.ready.reject(cause);
    this.events.close();
    this.events.emit("change", undefined);
    this.events.emit("close", { error });
  }

  async #leave(): Promise<void> {
    const label = labelOf(this.#name);
    const error = new HyrouteError("closed", `${label}: this member has left`);
    let lost = true;
    const flush = async (): Promise<void> => {
      await this.encoding;
      if (this.#inbox.closed) return;
      await this.publisher.flush();
      lost = false;
    };
    this.#end(error);
    await waitAtMost(flushTimeout, flush());
    if (lost) this.#client.warn({ code: "undelivered", text: `${label}: left before all messages were delivered` });
    await this.registration.leave(lost);
    this.stop(error);
  }

  async #transmit(to: string | undefined, packet: Uint8Array): Promise<number> {
    const { sender, warn } = this.#client;
    try {
      const options = { wish: to ? undefined : "never", total: true, timeout: 0 } as const;
      const { value } = await sender.request(this.#inbox.address, to ?? this.registration.service, packet, options);
      return Number.isSafeInteger(value?.last) ? Math.max(0, value.last) : 0;
    } catch (cause) {
      const error = roomError(this.#name, cause as HyrouteError);
      if (
        blockedBySettings.test(error.reason ?? error.code) &&
        performance.now() - this.#complained > complaintInterval
      ) {
        this.#complained = performance.now();
        warn({ code: error.reason ? "node-complaint" : "refused", text: error.message, cause: error });
      }
      throw error;
    }
  }

  #receive(message: Message): void {
    const { from, value, path } = message;
    let last: number | undefined = 0;
    if (from === this.registration.service) this.#applyFeed(readFeed(value));
    else {
      const packet = readPacket(value);
      last = packet && this.roster.receivePacket(from, packet, path);
    }
    if (message.wantsReply) this.#respond(message, last);
  }

  // Unlike `message.reply`, this is silent if the other side has left meanwhile, and works while the runtime closes.
  #respond(message: Message, last: number | undefined): void {
    const [code, answer] = last === undefined ? [410, { reason: "not-member" }] : [200, { last }];
    const { id } = this.#inbox.runs[0]?.delivery ?? {};
    if (id !== undefined)
      this.#client.sender.send(message.to, message.from, answer, {}, { id, code }).catch(() => undefined);
  }

  #applyFeed(feed: Feed | undefined): void {
    if (!feed || (feed.index > 0 && (feed.index !== this.#nextFeed || feed.epoch !== this.registration.epoch))) return;
    const { version } = this.roster;
    this.registration.epoch = feed.epoch;
    this.#nextFeed = feed.index + 1;
    for (const record of feed.records) this.#apply(record);
    if (this.roster.version === version || !this.#joined) return;
    this.publisher.reroute();
    this.changed();
  }

  #apply(record: FeedRecord): void {
    const { roster, publisher } = this;
    switch (record.type) {
      case "batch":
        roster.receive(roster.peers.get(record.sender), record.batch, "relay");
        break;
      case "progress":
        publisher.progress(record.reached ?? 0, record.settled ?? 0);
        break;
      case "member":
        roster.update(record);
        break;
      case "leave":
        roster.remove(roster.peers.get(record.number), record.reason);
        break;
      case "complete":
        roster.removeUnconfirmed();
        break;
      case "welcome": {
        const renumbered = roster.welcome(record.number, record.user);
        this.incompleteUntil = performance.now() + (record.wait ?? 0);
        if (!this.#joined) break;
        if (renumbered) this.events.push("gap", { member: undefined });
        publisher.restart(renumbered);
        break;
      }
      case "ready":
        this.#joined = true;
        publisher.reroute();
        this.ready.resolve();
    }
  }
}
