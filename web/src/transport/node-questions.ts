import type { Json } from "../base/json.ts";

const maxQuestions = 4096;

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
