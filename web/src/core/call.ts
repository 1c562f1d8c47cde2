import type { Head } from "../base/content.ts";
import type { HyrouteError } from "../base/errors.ts";
import type { Message, Reply } from "../base/message.ts";
import type { Run } from "./run.ts";

/** What the application asked for in one send, request or reply. */
export interface Call extends Head {
  readonly wish: "never" | undefined;
  readonly lane: string | undefined;
  readonly deadline: number | undefined;
  /** Present for requests. */
  readonly timeout: number | undefined;
  /** The deadline covers the response too. */
  readonly total: boolean | undefined;
  /** The response goes to a plain JSON client. */
  readonly plain: boolean | undefined;
  readonly progress: ((answer: Message) => unknown) | undefined;
  /** The field of the value that needs CBOR. */
  readonly field: string | undefined;
  /** The message that this call replies to. */
  readonly replyTo: Message | undefined;
  /** Nobody waits for its acknowledgement. */
  readonly lazy: boolean | undefined;
  readonly sliding: Reply["sliding"];
  readonly automatic: Reply["automatic"];
  left: Reply["left"];
  /** The run that certainly made the call. */
  readonly run: Run | undefined;
  /** The number of the latest run at the time of the call. */
  readonly lastRun: number;

  /** The bytes of which `left` has been told. */
  sent: number;
  /** When the deadline passes. Set only if the core may get the message later than the call. */
  due?: number;
  /** Stops the timer that enforces the deadline until the core has the message. */
  cancelTimer?: () => void;
  /** When the call was first seen to keep a listener waiting. */
  waitingSince?: number;
  /** It goes to the sender of a message that is being handled, and nothing awaits its promise so far. */
  unawaited?: boolean;
  /** Of a send that holds up a listener: the probe behind it, which settles when the receiver has both. */
  probe?: Promise<unknown>;
  /** The receiver has the send. */
  arrived?: boolean;
  /** The caller's promise was resolved early. */
  detached?: boolean;
  /** Explains a timeout by the wait cycle that the call is part of, if any. */
  deadlock?: () => HyrouteError | undefined;
}

/** Deadlock probes are responses with this ID, which no request of a session has. */
export const probeId = 0;
