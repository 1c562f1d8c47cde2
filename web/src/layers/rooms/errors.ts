// The errors of requests to a room's services.
import { HyrouteError } from "../../base/errors.ts";
import type { Incoming } from "../port.ts";
import { isPassing } from "../waiting.ts";

export function isTemporary(error: HyrouteError): boolean {
  return error.reason ? error.reason === "not-member" || error.reason === "unavailable" : isPassing(error);
}

/** Whether the node will never take the request as it is. */
export function isMalformed({ code, cause }: HyrouteError): boolean {
  const status = ((cause as HyrouteError).cause as Incoming | undefined)?.code;
  return status === 400 || status === 413 || code === "unsupported-payload" || code === "too-big";
}

export function labelOf(room: string): string {
  return `room ${JSON.stringify(room)}`;
}

/** Turns the failure of a request to one of the node's services into an error with its reason. */
export function roomError(room: string, cause: HyrouteError, service = "rooms"): HyrouteError {
  const refusal: { reason?: string; text?: string } | undefined =
    cause.code === "no-listener"
      ? { reason: "unsupported", text: `the node's service for ${service} is not running` }
      : (cause.cause as Incoming | undefined)?.value;
  const text = `${labelOf(room)}: ${refusal?.text ?? cause.message}`;
  const maybe = cause.code === "refused" && cause.maybe; // the policy has blocked only the response
  return new HyrouteError(refusal ? "refused" : cause.code, text, { cause, reason: refusal?.reason, maybe });
}
