import type { Bytes } from "../../../base/bytes.ts";
import type { HyrouteError } from "../../../base/errors.ts";
import type { Sent } from "../../../base/options.ts";
import type { Incoming, Port } from "../../port.ts";
import { decode } from "../event-queue.ts";
import { Reader } from "../wire.ts";
import { earlierChanges, noteChange } from "./earlier.ts";
import { inDoubt, LogService, type Request } from "./service.ts";
import { entryId, randomId, readAnswer, shortAppend } from "./wire.ts";

/** The fields of the request of `LogService.postLast`. */
interface LastRequest extends Request {
  readonly unloading?: boolean;
  readonly room: string;
  readonly check?: string;
  readonly hold?: number;
  /** The node then chooses the IDs of the entries. */
  readonly outside?: true;
  readonly writer: number;
  readonly first: number;
}

/** A message that the previous page has left. */
interface Saved {
  readonly from: string;
  readonly to: string;
  readonly value: unknown;
  readonly outcome: Promise<unknown>;
}

interface LastChange {
  readonly message: Saved;
  readonly request: LastRequest;
  readonly payload: Bytes;
}

/** An entry or an erasure, as `Runtime.restored` lists it. */
interface RestoredChange extends Saved {
  readonly room?: string;
  readonly id?: string;
  readonly erases?: { readonly room: string; readonly id: string };
  readonly outcome: Promise<Sent>;
}

/** Finds the appends and erasures that a page has left pending among its saved messages, and sees them through. */
export function restoreChanges(port: Port, saved: readonly Saved[]): RestoredChange[] {
  const copies = saved.flatMap((message) => readChange(message) ?? []);
  if (copies.length === 0) return [];
  receiveAnswers(port, copies);
  // Each page may have posted a change again. It has posted all of them then, so the last copies are in order.
  const keyOf = ({ request, payload }: LastChange): string =>
    JSON.stringify([request.room, request.do, request.writer, request.first, payload.length]);
  const last = new Map(copies.map((change) => [keyOf(change), change]));
  const courier = new Courier(port);
  const byId = new Map<string, RestoredChange>();
  for (const change of copies.filter((change) => last.get(keyOf(change)) === change)) {
    const { message, request, payload } = change;
    const { room, check, writer, first } = request;
    const common = { from: message.from, to: message.to, value: undefined, outcome: courier.deliver(change) };
    const target = entryId(writer, first);
    if (request.do === "erase") byId.set(`${room} ${target}`, { ...common, erases: { room, id: target } });
    for (let [reader, number] = [new Reader(payload), first]; reader.more; number++) {
      const [id, entry] = [entryId(writer, number), reader.bytes(reader.number())];
      const value = check ? undefined : decode(entry[0]!, entry.subarray(1));
      byId.set(id, { ...common, room, ...(!request.outside && { id }), value });
    }
  }
  return [...byId.values()];
}

function readChange(message: Saved): LastChange | undefined {
  const bytes = message.value as Bytes | undefined;
  if (!message.to.endsWith("/destinations/room-logs") || !bytes || bytes[0] === shortAppend) return undefined;
  const { payload, ...fields } = readAnswer(bytes);
  const request = fields as unknown as LastRequest;
  return request.unloading ? { message, request, payload } : undefined;
}

/** Opens the addresses of the previous page's logs until their answers have come, which would otherwise be refused. */
function receiveAnswers(port: Port, changes: readonly LastChange[]): void {
  const settled = Promise.allSettled(changes.map(({ message }) => message.outcome));
  for (const address of new Set(changes.map(({ message }) => message.from)))
    if (address.startsWith(port.self().runtime)) void settled.then(port.open(address).close);
}

/**
 * Waits for the answers to saved requests. Each is only one try, which a restart of the node can end, so this repeats
 * them, and leaves those without an answer to the next page.
 */
class Courier {
  readonly #port: Port;
  readonly #from: string;
  readonly #pending = new Map<LastChange, LogService>();
  // The rooms with a repeated change, which the later ones may have overtaken.
  readonly #repeating = new Set<string>();
  // By room, the changes up to the last saved one.
  readonly #saved = new Map<string, unknown>();
  readonly #end: () => void;
  // Until then the saved requests are still whole in the session.
  #disturbed: boolean;

  constructor(port: Port) {
    const endpoint = port.open(`${port.self().runtime}/rooms/${randomId()}`);
    this.#port = port;
    this.#from = endpoint.address;
    this.#disturbed = port.node().connected;
    const unwatch = port.watch((change) => {
      for (const [{ request, payload }, service] of this.#pending) {
        // A restarted node gets the later changes of this page, but no saved request that its last run may have had.
        const isFollowed = earlierChanges(port, request.room) !== this.#saved.get(request.room);
        if (change === "stop") service.stop(port.stopped()!);
        else if ((change === "up" || change === "recheck") && this.#disturbed) service.repeat();
        else if ((change === "hide" || change === "unload") && (this.#disturbed || isFollowed))
          service.postLast(request, payload).catch(() => undefined);
      }
      this.#disturbed ||= change === "up" || port.node().connected;
    });
    this.#end = () => {
      unwatch();
      endpoint.close();
    };
  }

  deliver(change: LastChange): Promise<Sent> {
    const { room, check, hold } = change.request;
    const service = new LogService(this.#port, this.#from, { room, check, hold });
    service.expected = true;
    this.#pending.set(change, service);
    const outcome = this.#deliver(change, service).finally(() => {
      this.#pending.delete(change);
      if (this.#pending.size === 0) this.#end();
    });
    noteChange(this.#port, room, outcome);
    this.#saved.set(room, earlierChanges(this.#port, room));
    return outcome;
  }

  async #deliver({ message, request, payload }: LastChange, service: LogService): Promise<Sent> {
    await earlierChanges(this.#port, request.room);
    const reply = (message.outcome as Promise<Incoming>).catch(() => undefined);
    if (this.#repeating.has(request.room) || service.stopped || !(await service.adopt(reply))) {
      this.#repeating.add(request.room);
      this.#disturbed = true;
      await service.call(request, payload).catch((error: HyrouteError) => {
        throw service.stopped ? inDoubt(error) : error;
      });
    }
    return { outcome: "delivered", path: "relay" };
  }
}
