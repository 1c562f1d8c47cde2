// Checks what an application passes to a room.
import { fromUtf8, utf8 } from "../../base/bytes.ts";
import { HyrouteError } from "../../base/errors.ts";
import { checkOptions, type OptionNames } from "../../base/option-names.ts";
import { badOption, duration } from "../../base/options.ts";
import { encodeValue, formBytes, formCbor, formText } from "../../base/value.ts";
import type { Delivery } from "./log.ts";
import type { JoinOptions, RoomSendOptions } from "./types.ts";
import { maxDirectLimit } from "./wire.ts";

const maxName = 200;
const maxState = 4096;
// The node reads JSON to a depth of 128, and the request around the state is one level.
const maxStateDepth = 127;
const defaultDirectLimit = 16;
// A runtime has no more direct connections than this.
const minTimeout = 1000;
const sendOptions: OptionNames<RoomSendOptions> = { latest: true, unordered: true };
const recipientKeys = ["id", "to", "target", "except"];

export function checkName(name: string): void {
  if (isName(name)) return;
  const text = `a room name must have 1 to ${maxName} bytes of UTF-8 and no control characters, got ${JSON.stringify(name)}`;
  throw new HyrouteError("bad-address", text, { reason: "bad-name" });
}

export function directLimitOf({ directLimit }: JoinOptions, hasWebRtc: boolean): number {
  if (directLimit === undefined) return hasWebRtc ? defaultDirectLimit : 0;
  if (Number.isInteger(directLimit) && directLimit >= 0 && directLimit <= maxDirectLimit) return directLimit;
  throw badOption("directLimit", `an integer from 0 to ${maxDirectLimit}`, directLimit);
}

export function secretOf({ secret }: JoinOptions): string | undefined {
  if (secret === undefined || (typeof secret === "string" && secret)) return secret;
  // The value stays out of the text, which may be logged.
  const got = secret === "" ? "an empty one" : secret === null ? "null" : `the type ${typeof secret}`;
  throw new HyrouteError("bad-option", `secret must be a non-empty string, got ${got}`);
}

export function timeoutOf({ timeout }: JoinOptions): number | undefined {
  if (timeout === undefined || timeout >= minTimeout) return duration("timeout", timeout);
  throw badOption("timeout", `at least ${minTimeout} milliseconds`, timeout);
}

export function deliveryOf(to: number, options: RoomSendOptions): Delivery {
  // Other libraries take recipients here. Ignoring them would show a private message to the whole room.
  if (typeof options !== "object" || Array.isArray(options) || recipientKeys.some((key) => key in options))
    throw badOption("options", "{ latest }; for one recipient, call send(member, value)", options);
  checkOptions("a room's send", options, sendOptions);
  const { latest = false, unordered = false } = options;
  if (unordered && !latest) throw badOption("latest", "set for an unordered value", options.latest);
  if (typeof latest === "boolean") return { to, key: latest ? "latest" : "", unordered };
  if (isName(latest)) return { to, key: latest, unordered };
  throw badOption("latest", `true or a key of 1 to ${maxName} bytes`, latest);
}

/** A copy of a state, as the others will see it. */
export function copyState(state: unknown): unknown {
  const { form, bytes, field = "value" } = encodeValue(state ?? null);
  if (form === formBytes || form === formCbor)
    throw new HyrouteError("unsupported-payload", `a member's state must be JSON, which cannot hold ${field}`);
  const text = form === formText ? JSON.stringify(state) : fromUtf8(bytes as Uint8Array)!;
  const size = utf8(text).length;
  if (size > maxState)
    throw new HyrouteError("too-big", `the state has ${size} bytes of JSON; the limit is ${maxState}`);
  const copy = JSON.parse(text) ?? undefined;
  if (depthOf(copy) > maxStateDepth)
    throw new HyrouteError("unsupported-payload", `the state is nested more than ${maxStateDepth} levels deep`);
  return copy;
}

function depthOf(json: unknown): number {
  return json && typeof json === "object" ? 1 + Math.max(0, ...Object.values(json).map(depthOf)) : 0;
}

function isName(name: unknown): boolean {
  return typeof name === "string" && /^[^\p{Cc}\p{Surrogate}]+$/u.test(name) && utf8(name).length <= maxName;
}
