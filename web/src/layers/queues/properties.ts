import { badOption, duration } from "../../base/options.ts";
import type { Properties, PropertyValue } from "./destinations.ts";

type Header = [string, string];

/** The fields of a send request that depend on the extended message options. */
export interface ExtendedFields {
  do: "send" | "send2";
  headers: Header[] | undefined;
  types?: string[];
  messagePriority?: number | undefined;
  delay?: number | undefined;
}

/** Validates the extended options. Using any selects `send2`, because `send` ignores them. */
export function extendedFields(
  options: Pick<Properties, "priority" | "delay" | "messageId" | "type" | "timestamp">,
  typed: [string, PropertyValue | undefined][],
  headers: Header[] | undefined,
  ttl: number | undefined,
): ExtendedFields {
  const { priority, messageId, type, timestamp } = options;
  const delay = duration("delay", options.delay, true);
  if (delay && ttl && ttl <= delay)
    throw badOption("ttl", `longer than delay (${delay}); both count from the send`, ttl);
  if (priority !== undefined && !(Number.isInteger(priority) && priority >= 0 && priority <= 9))
    throw badOption("priority", "an integer from 0 to 9", priority);
  if (timestamp !== undefined && !Number.isSafeInteger(timestamp))
    throw badOption("timestamp", "whole milliseconds since 1970", timestamp);
  for (const [name, value] of Object.entries({ messageId, type }))
    if (value !== undefined && typeof value !== "string") throw badOption(name, "a string", value);
  const values = new Map(typed.filter(([, value]) => value != null));
  if (!(values.size || delay || messageId || type || timestamp) && priority === undefined)
    return { do: "send", headers };
  return {
    do: "send2",
    types: [...values].map(([key, value]) => typeOf(key, value)),
    headers: [
      ...[...values].map(([key, value]): Header => [key, String(value)]),
      ...(headers ?? []).filter(([key]) => !values.has(key)),
    ],
    messagePriority: priority,
    delay,
  };
}

function typeOf(key: string, value: unknown): string {
  if (typeof value === "string" || typeof value === "boolean") return typeof value;
  if (typeof value === "bigint" && BigInt.asIntN(64, value) === value) return "long";
  if (typeof value !== "number")
    throw badOption(`property ${key}`, "a string, boolean, number or 64-bit bigint", value);
  if ((value | 0) === value) return "int";
  return Number.isSafeInteger(value) ? "long" : "double";
}

/** Reads a header by its JMS type. A long is a bigint only if a number cannot hold it. */
export function readProperty(text: string, type: string | undefined): PropertyValue {
  if (!type || type === "string") return text;
  if (type === "boolean") return text === "true";
  return type === "long" && !Number.isSafeInteger(Number(text)) ? BigInt(text) : Number(text);
}

/** Validates the `selector` option. An empty one selects everything. */
export function selectorOf({ selector }: { selector?: string }): string | undefined {
  if (selector === undefined || typeof selector === "string") return selector || undefined;
  throw badOption("selector", "a string", selector);
}
