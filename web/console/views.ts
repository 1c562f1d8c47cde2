// The console's listings: which route each one reads, and its columns.
import { byteSize, milliseconds } from "../page/words.ts";
import { decode } from "../src/base/cbor.ts";
import type { Connections, LogItem, Logs, Members, Rooms, Usage } from "./answers.ts";
import { age, bytesOf, count, dateTime, preview, shortNames } from "./format.ts";
import { deadLetters, queues, waiting } from "./queue-views.ts";
import type { Query, Session } from "./session.ts";
import { limit, linkTo, type Page, queryOf, type View } from "./view.ts";

const connections: View = {
  title: "Connections",
  search: "Part of a user, name or address",
  sort: "name",
  columns: [
    ["User", "", "name"],
    ["Name"],
    ["Address", "short"],
    ["Protocol", "short"],
    ["Node"],
    ["Client", "code"],
    ["Age", "number", "ageMs"],
    ["Waiting", "number", "waitingBytes"],
    ["Round trip", "number", "roundTripMs"],
  ],
  read: (session, { subject, sort, after }) => readConnections(session, { contains: subject, sort, after }),
};

const user: View = {
  title: "Connections of",
  parent: "connections",
  sort: connections.sort,
  columns: connections.columns,
  read: (session, { subject, sort, after }) => readConnections(session, { user: subject, sort, after }),
};

async function readConnections(session: Session, query: Query): Promise<Page> {
  const answer = await session.get<Connections>("connections", { ...query, limit });
  const rows = answer.connections.map((connection) => {
    const { id, user, names, client, address, protocol, node, runtime, ageMs, waitingBytes, roundTripMs } = connection;
    const figures = [age(ageMs), byteSize(waitingBytes), roundTripMs === undefined ? "" : milliseconds(roundTripMs)];
    return {
      key: JSON.stringify([id, user]),
      link: user && linkTo("user", user),
      cells: [
        user ?? (names ? "" : "(anonymous)"),
        shortNames(names),
        address,
        protocol,
        node,
        client ?? runtime,
        ...figures,
      ],
    };
  });
  return { ...answer, rows };
}

const usage: View = {
  title: "What users store",
  search: "Part of a user",
  sort: "bytes",
  columns: [
    ["User", "", "name"],
    ["Size", "number", "bytes"],
    ["Sent", "number", "sentBytes"],
    ["Subscribed", "number", "subscribedBytes"],
    ["Quota", "number"],
  ],
  async read(session, { subject, sort, after }) {
    const answer = await session.get<Usage>("usage", { contains: subject, sort, after, limit });
    const rows = answer.usage.map(({ user, bytes, sentBytes, subscribedBytes, quotaBytes }) => ({
      key: user,
      link: linkTo("user", user),
      cells: [user, ...[bytes, sentBytes, subscribedBytes].map(byteSize), quotaBytes ? byteSize(quotaBytes) : ""],
    }));
    return { ...answer, rows };
  },
};

const rooms: View = {
  title: "Rooms",
  search: "Part of a name, or team.#",
  sort: "name",
  columns: [
    ["Room", "", "name"],
    ["Members", "number", "members"],
  ],
  async read(session, choice) {
    const answer = await session.get<Rooms>("rooms", queryOf(choice));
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
  async read(session, { subject: room, after }) {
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
  search: rooms.search,
  sort: "name",
  columns: [
    ["Room", "", "name"],
    ["Secret", "short"],
    ["Entries", "number", "entries"],
    ["Size", "number", "bytes"],
    ["Last written", "number", "written"],
  ],
  async read(session, choice) {
    const answer = await session.get<Logs>("logs", queryOf(choice));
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
  async read(session, { subject: room, after: before }) {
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
  const bytes = bytesOf(base64);
  try {
    return item.cbor ? decode(bytes) : bytes;
  } catch {
    return bytes; // members can store anything
  }
}

export const views = new Map<string, View>(
  Object.entries({
    connections,
    user,
    rooms,
    members,
    logs,
    entries,
    queues,
    queue: waiting,
    "dead-letters": deadLetters,
    usage,
  }),
);
