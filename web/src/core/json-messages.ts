import { readAddress } from "../base/address.ts";
import type { Content, MessageType } from "../base/content.ts";
import type { Json } from "../base/json.ts";
import type { Event } from "../base/lines.ts";

const requestTypes = /^(?:create|read|update|delete|subscribe|unsubscribe|execute)$/;

/** Holds incoming plain JSON messages until the core delivers or discards them. */
export class JsonMessages {
  readonly #held = new Map<number, { json: Json; stub: number }>();
  #next = 1;

  get empty(): boolean {
    return this.#held.size === 0;
  }

  /** Returns the event that announces the message to the core, or undefined if its addresses are invalid. */
  add(json: Json, stub: number): Event | undefined {
    const from = readAddress(json.from);
    const to = readAddress(json.to);
    if (!from || !to) return undefined;
    this.#held.set(this.#next, { json, stub });
    return { verb: "json-received", json: this.#next++, stub, from, to, user: json.user };
  }

  take(number: number): { json: Json; stub: number } | undefined {
    const held = this.#held.get(number);
    this.#held.delete(number);
    return held;
  }
}

/** The content of a JSON message: the `value` in its body, or else the whole body. */
export function contentOf({ id, type, body }: Json): Content {
  const value = body && Object.hasOwn(body, "value") ? body.value : (body ?? null);
  if (type === "response")
    return { value, type, id, code: Number.isSafeInteger(body?.code) ? (body?.code as number) : 500 };
  return { value, type: type as MessageType, id: requestTypes.test(type) ? id : undefined };
}

/** The error response for a discarded message, if its sender should get one. */
export function refusalOf({ id, type, from, to }: Json, reason: string): Json | undefined {
  if (reason === "echo" || reason === "too-many" || !requestTypes.test(type)) return undefined;
  const absent = reason === "no-listener" || reason === "moved";
  const [code, desc] = absent ? [404, "nobody listens here"] : [403, "refused"];
  return { id, type: "response", from: to, to: from, body: { code, desc, description: desc } };
}
