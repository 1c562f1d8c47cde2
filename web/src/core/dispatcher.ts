import type { Bytes } from "../base/bytes.ts";
import { type Content, decodeContent } from "../base/content.ts";
import { type Envelope, Message, type SendReply } from "../base/message.ts";
import { report } from "../base/report.ts";
import type { Loop } from "./loop.ts";
import { type Delivery, outsideRun } from "./run.ts";

/** A message that the core delivered, without its content. */
export interface Arrival extends Envelope {
  readonly delivery: number;
  /** The address of the endpoint, which differs from `to` for a wildcard. */
  readonly at: string;
}

export type Handover = Delivery & Pick<Arrival, "at">;

/** Decodes delivered messages, and passes them and other events to application code after each step, in order. */
export class Dispatcher {
  readonly #loop: Loop;
  readonly #reply: SendReply;
  readonly #handOver: (handover: Handover) => void;
  readonly #queue: (Handover | (() => void))[] = [];
  readonly #savesState: boolean;
  #flushing = false;

  constructor(loop: Loop, reply: SendReply, handOver: (handover: Handover) => void, savesState: boolean) {
    this.#savesState = savesState;
    this.#loop = loop;
    this.#reply = reply;
    this.#handOver = handOver;
  }

  /** `parts` are valid only during this call. */
  receiveEncoded(arrival: Arrival, parts: Bytes[]): void {
    this.receive(arrival, decodeContent(parts.shift() ?? new Uint8Array(), parts));
  }

  /** A message without readable content is refused. */
  receive(arrival: Arrival, content: Content | undefined): void {
    const { delivery, at } = arrival;
    if (!content) {
      this.answer({ delivery }, "unsupported-payload");
      return;
    }
    const respond: SendReply = (from, to, value, options) => {
      const sent = this.#reply(from, to, value, options);
      if (handover.message.answered) this.#responded(handover);
      return sent;
    };
    const reply = content.id === undefined ? this.#reply : respond;
    const message = new Message(arrival, content, reply);
    const handover: Handover = { message, delivery, id: content.id, at, automatic: false };
    this.#queue.push(handover);
  }

  // A final response tells the requester all that the acknowledgement would, so one frame carries both. With saved
  // state the acknowledgement must wait: the next run gets a message again whose listener had not finished.
  #responded(request: Handover): void {
    request.responded?.();
    request.responded = undefined;
    if (!this.#savesState) this.answer(request);
  }

  /** Acknowledges or refuses a delivery. Only the first answer counts. */
  answer(held: Pick<Delivery, "delivery" | "automatic">, reason?: string): void {
    const { delivery, automatic } = held;
    held.delivery = 0;
    if (!delivery) return;
    if (reason) this.#loop.push({ verb: "delivery-refused", delivery, reason });
    else this.#loop.push({ verb: "delivery-taken", delivery, automatic });
  }

  defer(action: () => void): void {
    this.#queue.push(action);
  }

  // Firefox runs other events during a listener's synchronous request, so this can be re-entered. If one of those
  // events saves the page's state, the remaining messages belong to the next page.
  flush(): void {
    if (this.#flushing || this.#queue.length === 0) return;
    this.#flushing = true;
    outsideRun(this.#drain);
    this.#flushing = false;
  }

  readonly #drain = (): void => {
    while (!this.#loop.resting) {
      const next = this.#queue.shift();
      if (!next) return;
      try {
        if (typeof next === "function") next();
        else this.#handOver(next);
      } catch (cause) {
        report(cause);
      }
    }
  };
}
