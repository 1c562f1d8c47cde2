import type { Doc } from "yjs";
import type { Timer } from "../../base/async.ts";
import type { HyrouteError } from "../../base/errors.ts";
import type { Room, RoomLog, RoomLogItem } from "../../index.ts";
import { type Contents, contentsOfDocument, contentsOfUpdate } from "./contents.ts";
import { RangeSet } from "./ranges.ts";
import { stallsAt } from "./stall-timer.ts";

const tickTime = 1000;
// The ages at which an item is looked for. Its broadcast may be on its way, and other members may read it much later.
const dueAges = [2, 4, 8, 16, 32];
const maxAge = Math.max(...dueAges);

/** An item of the log that the document is not known to have. */
interface Awaited extends Contents {
  /** In ticks. */
  age: number;
}

/**
 * Tells a provider without `store` when the log has something that its document lacks. It applies nothing, because
 * such a provider gets only what another member has.
 */
export class LogWatch {
  readonly #room: Room;
  readonly #doc: Doc;
  readonly #lacking: () => void;
  #log: Promise<RoomLog> | undefined;
  #position: string | undefined;
  #reading: AbortController | undefined;
  #awaited: Awaited[] = [];
  #timer: Timer | undefined;
  #lastPart = -Infinity;

  /** `lacking` is called a few times for an item, until the document has it. */
  constructor(room: Room, doc: Doc, lacking: () => void) {
    this.#room = room;
    this.#doc = doc;
    this.#lacking = lacking;
  }

  /** Goes on from where it has stopped, unless it is running. */
  start(): void {
    if (this.#reading) return;
    this.#reading = new AbortController();
    this.#read(this.#reading.signal);
    this.#schedule();
  }

  /** Notes that part of a member's packet has arrived, which may have the awaited items. */
  progressed(): void {
    this.#lastPart = performance.now();
  }

  stop(): void {
    this.#reading?.abort();
    this.#reading = undefined;
    clearTimeout(this.#timer);
    this.#timer = undefined;
  }

  #read(signal: AbortSignal): void {
    this.#follow(signal).catch((error: HyrouteError) => {
      // Other errors are for the members with `store` to report. The node may have no logs at all.
      if (signal.aborted || error.reason !== "log-lost") return;
      this.#position = undefined;
      this.#read(signal);
    });
  }

  async #follow(signal: AbortSignal): Promise<void> {
    this.#log ??= this.#room.openLog({ live: false, background: true, deadline: Infinity });
    const log = await this.#log;
    if (signal.aborted) return;
    for await (const item of log.read({ after: this.#position, signal })) {
      if (signal.aborted) return;
      this.#position = item.position;
      const contents = contentsOfItem(item);
      if (contents) this.#awaited.push({ ...contents, age: 0 });
      this.#schedule();
    }
  }

  #schedule(): void {
    if (this.#awaited.length > 0) this.#timer ??= setTimeout(() => this.#tick(), tickTime);
  }

  #tick(): void {
    this.#timer = undefined;
    // Items do not age while their updates may be behind a backlog.
    if (stallsAt(this.#room, this.#lastPart, tickTime) > performance.now()) {
      this.#schedule();
      return;
    }
    for (const item of this.#awaited) item.age++;
    if (this.#awaited.some(isDue)) this.#forgetPresent();
    const lacks = this.#awaited.some(isDue);
    this.#awaited = this.#awaited.filter(({ age }) => age < maxAge);
    this.#schedule();
    if (lacks) this.#lacking();
  }

  #forgetPresent(): void {
    const present = contentsOfDocument(this.#doc);
    const inserted = new RangeSet(present.insertions);
    const deleted = new RangeSet(present.deletions);
    const isLacking = ({ insertions, deletions }: Contents): boolean =>
      insertions.some((range) => !inserted.has(range)) || deletions.some((range) => !deleted.has(range));
    this.#awaited = this.#awaited.filter(isLacking);
  }
}

function isDue({ age }: Awaited): boolean {
  return dueAges.includes(age);
}

/** Undefined if the item has no Yjs update. */
function contentsOfItem(item: RoomLogItem): Contents | undefined {
  if (!("value" in item) || !(item.value instanceof Uint8Array)) return undefined;
  try {
    return contentsOfUpdate(item.value);
  } catch {
    return undefined;
  }
}
