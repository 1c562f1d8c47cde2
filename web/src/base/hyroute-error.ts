// In a file of its own, because the scripts of the package take this class from hyroute.js.

/** The cause of an error (docs/errors.md). */
export type Code =
  | "unknown-sender"
  | "no-listener"
  | "not-found"
  | "not-bound"
  | "refused"
  | "no-message-node"
  | "no-such-runtime"
  | "no-answer"
  | "expired"
  | "too-many"
  | "too-big"
  | "closed"
  | "session-reset"
  | "superseded"
  | "unsupported-address"
  | "unsupported-payload"
  | "no-peer-connection"
  | "not-encrypted" // one side requires encryption, and it is not possible
  | "pin-mismatch" // a pinned name belongs to another runtime
  | "receiver-full" // the receiver has reached its limit of peers and lanes
  | "listener-failed" // the receiver's listener threw
  | "deadlock" // listeners wait for each other's responses, or a send holds up a listener's other senders
  | "declined" // the receiver refused a stream
  | "interrupted" // a stream ended before it was complete
  | "name-taken" // another runtime has registered the name
  | "unauthorized" // the node refused the login
  | "bad-address" // text that is no address
  | "bad-option" // an option that can not be used
  | "aborted" // the caller's AbortSignal
  | "no-webassembly" // WebAssembly is missing or turned off
  | "wasm-unsafe-eval" // the page's Content-Security-Policy forbids WebAssembly
  | "module" // hyroute.wasm can not be loaded, is of another version, or broke beyond repair
  | "store" // the store cannot be opened or written
  | "other-domain"; // the node answers for another domain than the one it was asked for

/**
 * The error of all calls. Its codes and reasons are listed in docs/errors.md.
 *
 * @example
 * ```ts
 * import { connect, HyrouteError } from "hyroute";
 *
 * const me = await connect("localhost:8080");
 * try {
 *   await me.queue("orders").send({ id: 7 });
 * } catch (error) {
 *   if (!(error instanceof HyrouteError) || error.reason !== "queue-full") throw error;
 * }
 * ```
 */
export class HyrouteError extends Error {
  static {
    // Node.js prints the name of an error's class, which minifying has changed.
    Object.defineProperty(HyrouteError, "name", { value: "HyrouteError" });
    // hyroute/yjs/preload runs before hyroute.js has arrived, so it has a copy of this class. Its errors count too.
    const brand = Symbol.for("hyroute.error");
    Object.defineProperty(HyrouteError.prototype, brand, { value: true });
    Object.defineProperty(HyrouteError, Symbol.hasInstance, {
      value(this: unknown, error: unknown): boolean {
        if (this === HyrouteError) return brand in Object(error);
        return Function.prototype[Symbol.hasInstance].call(this, error);
      },
    });
  }

  /** Always "HyrouteError". */
  override readonly name: string = "HyrouteError";

  /** The cause. Branch on this, because the text of `message` may change. */
  readonly code: Code;

  /** True if the message may have been delivered anyway. If false, it is safe to send it again. */
  readonly maybe: boolean;

  /** The specific cause, if the code has several, such as `queue-full` or `forbidden`. */
  readonly reason?: string | undefined;

  constructor(code: Code, text: string, options: { maybe?: boolean; cause?: unknown; reason?: string } = {}) {
    super(text, options.cause === undefined ? undefined : { cause: options.cause });
    this.code = code;
    this.reason = options.reason;
    this.maybe = options.maybe ?? false;
  }
}
