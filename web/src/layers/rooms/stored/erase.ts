import type { Bytes } from "../../../base/bytes.ts";
import { rejection } from "../../../base/errors.ts";
import { badOption, defaultDeadline } from "../../../base/options.ts";
import { withFreshLogin } from "../../waiting.ts";
import type { ReaderContext } from "./reader.ts";
import { parseEntryId, readRecords } from "./wire.ts";

interface Target {
  readonly writer: number;
  readonly first: number;
}

type Context = Pick<ReaderContext, "port" | "service" | "envelopes" | "label">;

/** Erases entries, and hands the pending erasures over when the page goes. */
export class Eraser {
  readonly #context: Context;
  readonly #pending = new Set<Target>();

  constructor(context: Context) {
    this.#context = context;
  }

  /** `earlier` returns what the erasure must wait for. `logIdOf` gives a writer's `logId`; see `erase`. */
  async erase(
    id: string,
    earlier: (writer: number) => Promise<unknown> | undefined,
    logIdOf?: (writer: number) => number | undefined,
  ): Promise<boolean> {
    const target = parseEntryId(id);
    if (!target) throw badOption("id", "the ID of an entry, as in item.id", id);
    this.#pending.add(target);
    try {
      const waiting = earlier(target.writer);
      if (waiting) await waiting;
      return await erase(this.#context, target, logIdOf?.(target.writer));
    } finally {
      this.#pending.delete(target);
    }
  }

  /** For a page that cannot wait for answers. With a secret, an erasure would need the entry first. */
  sendAll(): void {
    const { service, envelopes } = this.#context;
    if (envelopes.sealed) return;
    for (const target of this.#pending)
      service.postLast({ do: "erase", ...target }, new Uint8Array()).catch(() => undefined);
  }
}

/**
 * Resolves with false if the log does not have the entry. `logId` is given if the entry may have come straight from its
 * writer, and so may still be on its way to that log.
 */
async function erase(context: Context, target: Target, logId?: number): Promise<boolean> {
  const { port, service, label } = context;
  const erased = await eraseStored(context, target);
  if (erased || logId === undefined) return erased;
  const deadline = port.now() + defaultDeadline;
  while (port.now() < deadline) {
    const { pending } = await service.call({ do: "find", ...target, id: logId, wait: true });
    if (!pending) return eraseStored(context, target);
  }
  throw rejection("expired", label, false);
}

async function eraseStored(context: Context, target: Target): Promise<boolean> {
  const { port, service, envelopes } = context;
  const proof = envelopes.sealed ? await prove(context, target) : new Uint8Array();
  if (!proof) return false;
  const { erased } = await withFreshLogin(port, () => service.call({ do: "erase", ...target }, proof));
  return !!erased;
}

/** Fetches the entry, because the proof must vouch for the same hole. Undefined if the log does not have it. */
async function prove({ service, envelopes }: Context, target: Target): Promise<Bytes | undefined> {
  const { writer, first } = target;
  const answer = await service.call({ do: "find", ...target });
  const entry = readRecords(answer)[0]?.entries[0];
  // With a snapshot, the node gives the reason for its refusal.
  if (!entry) return answer.info.snapshotBytes > 0 ? new Uint8Array() : undefined;
  const content = envelopes.openEntry(writer, first, entry);
  return envelopes.proveErasure(writer, first, content ? envelopes.skippedBefore(writer, first, entry, content) : 0);
}
