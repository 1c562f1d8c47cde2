// The listings of queues, and of one queue's messages.
import { byteSize } from "../page/words.ts";
import type { Messages, Queue, Queues } from "./answers.ts";
import { age, bytesOf, count, dateTime, decoded, preview, rate } from "./format.ts";
import type { Session } from "./session.ts";
import { mqttWarning } from "./spelling.ts";
import type { Row } from "./table.ts";
import { type Choice, limit, linkTo, type Page, queryOf, type View } from "./view.ts";

export const queues: View = {
  title: "Queues, topics and subscriptions",
  search: "Part of a name, or orders.#",
  sort: "growing",
  columns: [
    ["Name", "", "name"],
    ["State", "badge", "growing"],
    ["Subscription"],
    ["User"],
    ["Client", "code"],
    ["Ready", "number", "ready"],
    ["Delayed", "number", "delayed"],
    ["Held", "number", "held"],
    ["In/s", "number", "inPerSecond"],
    ["Out/s", "number", "outPerSecond"],
    ["Oldest", "number", "oldestMs"],
    ["Size", "number", "bytes"],
    ["In memory", "number", "memoryBytes"],
    ["Consumers", "number", "consumers"],
  ],
  async read(session, choice) {
    const answer = await session.get<Queues>("queues", queryOf(choice));
    const hint = answer.total === 0 ? mqttWarning(choice.subject) : "";
    return { ...answer, rows: answer.queues.map(rowOf), warning: answer.warning ?? (hint || undefined) };
  },
};

function rowOf(queue: Queue): Row {
  const { at, subscription, id, user, client, consumers } = queue;
  const isTopic = !id && at.startsWith("topic:") && !at.includes("::");
  const mark = markOf(queue);
  const names = [decoded(at), stateOf(queue), subscription, user, client];
  const sizes = [queue.bytes, queue.memoryBytes].map((bytes) => (bytes > 0 ? byteSize(bytes) : ""));
  const figures = [
    count(queue.ready),
    queue.delayed > 0 ? count(queue.delayed) : "",
    count(queue.held),
    rate(queue.inPerSecond),
    rate(queue.outPerSecond),
    queue.oldestMs > 0 ? age(queue.oldestMs) : "",
  ];
  return {
    key: JSON.stringify([at, subscription, id, user, client]),
    link: isTopic ? undefined : linkTo("queue", id ?? at),
    mark,
    cells: [...names, ...(isTopic ? figures.fill("") : figures), ...sizes, count(consumers)],
  };
}

export function stateOf(queue: Queue): string {
  const states = [markOf(queue) === "dead-letters" && "dead letters", queue.growing && "growing"];
  return states.filter(Boolean).join(", ");
}

export function markOf({ growing, deadLetters, waiting }: Queue): Row["mark"] {
  if (deadLetters && waiting > 0) return "dead-letters";
  return growing ? "growing" : undefined;
}

const messages = {
  parent: "queues",
  once: true,
  columns: [["Sent", "short"], ["Due", "short"], ["To"], ["User"], ["Reason"], ["Size", "number"], ["Body", "code"]],
} satisfies Partial<View>;

export const waiting: View = {
  ...messages,
  title: "Waiting messages",
  sibling: "dead-letters",
  read: (session, choice) => readMessages(session, "queue-messages", choice),
};

export const deadLetters: View = {
  ...messages,
  title: "Dead letters",
  sibling: "queue",
  async read(session, choice) {
    const page = await readMessages(session, "dead-letters", choice);
    return page.queue ? page : { ...page, warning: "This queue has no dead-letter queue, and drops what fails." };
  },
};

async function readMessages(session: Session, route: string, { subject, after }: Choice): Promise<Page & Messages> {
  const answer = await session.get<Messages>(`${route}/${encodeURIComponent(subject)}`, { after, limit });
  const rows = answer.messages.map(({ time, due, from = "", user, reason, size, text, bytes = "" }, i) => ({
    key: String(i),
    cells: [
      dateTime(time),
      dateTime(due),
      decoded(from),
      user,
      reason,
      byteSize(size),
      preview(text ?? bytesOf(bytes)),
    ],
  }));
  const isCut = answer.next && rows.length < limit;
  return {
    ...answer,
    rows,
    warning: isCut ? "One page covers only a part of the queue. Press Next for more." : undefined,
  };
}
