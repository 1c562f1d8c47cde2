import { isObject, type Json } from "../base/json.ts";

const maxQuestions = 4096;
// How long a handshake's entries are used. An outdated prekey would cost a repeat of the first frames.
const entryLifetime = 60_000;

export type Answered = (answer: Json) => void;

/** A request to the node's registry or subscription service, on behalf of a job of the core. */
export interface Question {
  readonly job: number;
  /** The address, if it is a lookup. */
  readonly read: string | undefined;
  readonly answered: Answered | undefined;
}

/** The questions that wait for an answer on one socket, by message ID. */
export class Questions {
  readonly #open = new Map<number, Question>();
  #entries = new Map<string | undefined, unknown>();
  #entriesExpire = 0;

  /** Takes the answers to lookups that the node has given in its handshake. */
  setEntries(entries: unknown): void {
    this.#entries = new Map(isObject(entries) ? Object.entries(entries) : []);
    this.#entriesExpire = Date.now() + entryLifetime;
  }

  /** The body of such an answer. It counts once, because the core asks again only if it doubts the answer. */
  takeEntry(address: string | undefined): Json["body"] {
    const body = this.#entries.get(address);
    this.#entries.delete(address);
    return isObject(body) && Date.now() < this.#entriesExpire ? body : undefined;
  }

  add(id: number, question: Question): void {
    this.#open.set(id, question);
    // The core gives up on a job by itself and says nothing of it here, so the oldest makes room.
    if (this.#open.size > maxQuestions) this.#open.delete(this.#open.keys().next().value!);
  }

  /** Undefined if the question was given up. */
  take(id: number): Question | undefined {
    const question = this.#open.get(id);
    this.#open.delete(id);
    return question;
  }
}
