// The console's listings: which route each one reads, and its columns.
import { byteSize, milliseconds } from "../page/words.ts";
import { decode } from "../src/base/cbor.ts";
import type { Connections, LogItem, Logs, Members, Paging, Queues, Rooms } from "./answers.ts";
import { age, count, dateTime, preview } from "./format.ts";
import type { Session } from "./session.ts";
import type { Column, Row } from "./table.ts";

/** The rows of one page. */
export const limit = 50;

export interface Page extends Paging {
  rows: Row[];
}

export interface View {
  title: string;
  /** For the view of one room, the listing that leads to it. */
  parent?: string;
  filter?: { label: string; placeholder: string };
  /** The view is read only on request, because its answer can have megabytes. */
  once?: boolean;
  columns: Column[];
  /** `subject` is the filter's text, or the room's name. `after` is the previous page's `next`. */
  read(session: Session, subject: string, after: string): Promise<Page>;
}

export function linkTo(view: string, subject: string): string {
  return subject ? `#${new URLSearchParams({ [view]: subject })}` : `#${view}`;
}

const connections: View = {
  title: "Connections",
  filter: { label: "User", placeholder: "A user's whole ID" },
  columns: [
    ["User"],
    ["Address", "short"],
    ["Protocol", "short"],
    ["Node"],
    ["Runtime", "code"],
    ["Age", "number"],
    ["Waiting", "number"],
    ["Round trip", "number"],
  ],
  async read(session, user, after) {
    const answer = await session.get<Connections>("connections", { user, after, limit });
    const rows = answer.connections.map(
      ({ id, user, address, protocol, node, runtime, ageMs, waitingBytes, roundTripMs }) => {
        const roundTrip = roundTripMs === undefined ? "" : milliseconds(roundTripMs);
        return {
          key: JSON.stringify([id, user]),
          link: user && linkTo("connections", user),
          cells: [
            user ?? "(anonymous)",
            address,
            protocol,
            node,
            runtime,
            age(ageMs),
            byteSize(waitingBytes),
            roundTrip,
          ],
        };
      },
    );
    return { ...answer, rows };
  },
};

const rooms: View = {
  title: "Rooms",
  filter: { label: "Pattern", placeholder: "team.#" },
  columns: [["Room"], ["Members", "number"]],
  async read(session, match, after) {
    const answer = await session.get<Rooms>("rooms", { match, after, limit });
    const rows = answer.rooms.map(({ room, members }) => ({
      key: room,
      link: linkTo("members", room),
      cells: [room, count(members)],
    }));
    return { ...answer, rows };
  },
};

const members: View = {
  title: "Members of",
  parent: "rooms",
  columns: [["User"], ["Address", "code"], ["Access", "short"], ["State", "code"]],
  async read(session, room, after) {
    const { members, complete } = await session.get<Members>(`rooms/${encodeURIComponent(room)}/members`);
    const start = Number(after); // the route has no pages
    const end = start + limit;
    const rows = members.slice(start, end).map(({ id, user, address, readOnly, state }) => ({
      key: id,
      cells: [user ?? "(anonymous)", address, readOnly ? "read-only" : "read and write", preview(state ?? "")],
    }));
    return { rows, complete, total: members.length, next: end < members.length ? String(end) : undefined };
  },
};

const logs: View = {
  title: "Logs",
  filter: rooms.filter,
  columns: [["Room"], ["Secret", "short"], ["Entries", "number"], ["Size", "number"], ["Last written", "number"]],
  async read(session, match, after) {
    const answer = await session.get<Logs>("logs", { match, after, limit });
    const rows = answer.logs.map(({ room, secret, entries, bytes, written }) => ({
      key: room,
      link: linkTo("entries", room),
      cells: [room, secret ? "yes" : "", count(entries), byteSize(bytes), dateTime(written)],
    }));
    return { ...answer, rows };
  },
};

const entries: View = {
  title: "Newest entries of",
  parent: "logs",
  once: true,
  columns: [["Entry", "short"], ["Time", "short"], ["User"], ["Value", "code"]],
  async read(session, room, before) {
    const route = `logs/${encodeURIComponent(room)}`;
    const { items } = await session.get<{ items: LogItem[] }>(route, { last: limit, before });
    const rows = items.map((item, i) => ({
      key: String(i),
      cells: [
        item.type === "entry" ? item.id : `(${item.type})`,
        dateTime(item.time),
        item.user,
        preview(valueIn(item)),
      ],
    }));
    return { rows: rows.reverse(), next: items.length >= limit ? items[0]!.position : undefined };
  },
};

function valueIn(item: LogItem): unknown {
  const base64 = item.bytes ?? item.cbor;
  if (base64 === undefined) return item.text ?? item.value;
  const binary = atob(base64);
  const bytes = new Uint8Array(binary.length).map((_, i) => binary.charCodeAt(i));
  try {
    return item.cbor ? decode(bytes) : bytes;
  } catch {
    return bytes; // members can store anything
  }
}

const queues: View = {
  title: "Queues, topics and subscriptions",
  filter: { label: "Pattern", placeholder: "orders.#" },
  columns: [
    ["Name"],
    ["Subscription"],
    ["User"],
    ["Client", "code"],
    ["Waiting", "number"],
    ["Held", "number"],
    ["Consumers", "number"],
  ],
  async read(session, match, after) {
    const answer = await session.get<Queues>("queues", { match, after, limit });
    const rows = answer.queues.map(({ at, subscription, id, user, client, waiting, held, consumers }) => ({
      key: JSON.stringify([at, subscription, id, user, client]),
      cells: [at, subscription, user, client, count(waiting), count(held), count(consumers)],
    }));
    return { ...answer, rows };
  },
};

export const views = new Map<string, View>(Object.entries({ connections, rooms, members, logs, entries, queues }));
