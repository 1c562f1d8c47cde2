import { HyrouteError } from "../../base/errors.ts";
import type { Port } from "../port.ts";
import { labelOf } from "./errors.ts";

/**
 * Returns a function that watches the attempts to connect, and calls `refused` if the node keeps refusing the login.
 * Any other outcome ends the watch, so call the function again after each failed connection.
 */
export function loginWatch(port: Port, refused: (cause: HyrouteError) => void): () => Promise<void> {
  let watching = false;
  return async () => {
    if (watching) return;
    watching = true;
    const cause: HyrouteError | undefined = await port.ready().catch((error) => error);
    watching = false;
    if (cause?.code === "unauthorized") refused(cause);
  };
}

/** The error with which a refused login ends work on a room. */
export function loginError(port: Port, room: string, cause: HyrouteError): HyrouteError {
  const reason = port.node().renewable ? "token-refused" : undefined;
  return new HyrouteError(cause.code, `${labelOf(room)}: ${cause.message}`, { cause, reason });
}
