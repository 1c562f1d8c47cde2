import { byId, make, setText } from "../page/elements.ts";
import { byteSize } from "../page/words.ts";
import type { Holder, InspectedQueue } from "./answers.ts";
import { age, count, decoded, printable, rate, shortNames } from "./format.ts";
import { poll } from "./poll.ts";
import { markOf, stateOf } from "./queue-views.ts";
import type { Session } from "./session.ts";
import { type Column, type Row, Table } from "./table.ts";

const figures: [label: string, text: (queue: InspectedQueue) => string][] = [
  ["In", ({ inPerSecond }) => `${rate(inPerSecond)}/s`],
  ["Out", ({ outPerSecond }) => `${rate(outPerSecond)}/s`],
  ["Ready", ({ ready }) => count(ready)],
  ["Held", ({ held }) => count(held)],
  ["Scheduled", ({ delayed, retrying }) => count(delayed - retrying)],
  ["Retrying", ({ retrying }) => count(retrying)],
  ["Failed", ({ failed }) => count(failed)],
  ["Oldest", ({ oldestMs }) => (oldestMs > 0 ? age(oldestMs) : "none")],
  ["Size", ({ bytes }) => byteSize(bytes)],
  ["In memory", ({ memoryBytes }) => byteSize(memoryBytes)],
];

const columns: Column[] = [
  ["User"],
  ["Name"],
  ["Address", "short"],
  ["Protocol", "short"],
  ["Client", "code"],
  ["Held", "number"],
  ["Size", "number"],
  ["Held for", "number"],
];

/** Shows one queue's figures and consumers, and keeps them up to date until it is closed. */
export class QueueDetails {
  readonly name: string;
  readonly #table = new Table(byId("holders"), columns);
  readonly #values = figures.map(() => make("dd"));
  readonly #polling = new AbortController();

  constructor(session: Session, name: string) {
    this.name = name;
    const items = figures.map(([label], i) => {
      const item = make("div");
      item.append(make("dt", "", label), this.#values[i]!);
      return item;
    });
    byId("figures").replaceChildren(...items);
    this.#clear("");
    setText(byId("queue-title"), printable(decoded(name)));
    void poll(this.#polling.signal, {
      read: () => session.get<InspectedQueue>(`queues/${encodeURIComponent(name)}`),
      show: (queue) => this.#show(queue),
      failed: (text) => setText(byId("queue-notice"), `These figures are not up to date. ${printable(text)}`),
      refused: (text) => this.#clear(text),
    });
  }

  close(): void {
    this.#polling.abort();
    this.#clear("");
    setText(byId("queue-title"), "");
  }

  #clear(notice: string): void {
    byId("figures").hidden = true;
    for (const value of this.#values) setText(value, "");
    this.#table.show([]);
    this.#showState(undefined);
    setText(byId("queue-notice"), printable(notice));
  }

  #show(queue: InspectedQueue): void {
    const { subscription, holders } = queue;
    const at = decoded(queue.at);
    setText(byId("queue-title"), printable(subscription ? `${at} for ${subscription}` : at));
    byId("figures").hidden = false;
    for (const [i, [, text]] of figures.entries()) setText(this.#values[i]!, text(queue));
    this.#table.show(holders.map(rowOf));
    this.#showState(queue);
    setText(byId("queue-notice"), holders.length === 0 ? "This queue has no consumer." : "");
  }

  #showState(queue: InspectedQueue | undefined): void {
    byId("queue-state").dataset.mark = (queue && markOf(queue)) ?? "";
    setText(byId("queue-state"), queue ? stateOf(queue) : "");
  }
}

function rowOf(holder: Holder, place: number): Row {
  const { connection, names, client, address, protocol, offline, held, heldBytes, oldestMs } = holder;
  return {
    key: String(place),
    cells: [
      userOf(holder),
      shortNames(names),
      offline ? "(offline)" : address,
      protocol,
      client ?? connection,
      count(held),
      byteSize(heldBytes),
      held > 0 ? age(oldestMs) : "",
    ],
  };
}

function userOf({ user, names, connection, internal }: Holder): string {
  if (internal) return "(the node)";
  if (names) return user ?? "";
  return user ?? (connection ? "(anonymous)" : "(not shown to you)");
}
