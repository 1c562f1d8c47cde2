// The listings of queues, and of one queue's dead letters.
import { byteSize } from "../page/words.ts";
import type { DeadLetters, Queue, Queues } from "./answers.ts";
import { age, bytesOf, count, dateTime, preview, rate } from "./format.ts";
import { mqttWarning } from "./spelling.ts";
import type { Row } from "./table.ts";
import { limit, linkTo, queryOf, type View } from "./view.ts";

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
  const names = [at, stateOf(queue), subscription, user, client];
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

export const deadLetters: View = {
  title: "Dead letters of",
  parent: "queues",
  once: true,
  columns: [["Sent", "short"], ["To"], ["User"], ["Reason"], ["Size", "number"], ["Body", "code"]],
  async read(session, { subject, after }) {
    const route = `dead-letters/${encodeURIComponent(subject)}`;
    const { messages, next, queue } = await session.get<DeadLetters>(route, { after, limit });
    const rows = messages.map(({ time, from, user, reason, size, text, bytes }, i) => ({
      key: String(i),
      cells: [dateTime(time), from, user, reason, byteSize(size), preview(text ?? bytesOf(bytes ?? ""))],
    }));
    if (queue === undefined) return { rows, warning: "This queue has no dead-letter queue, and drops what fails." };
    if (next && rows.length < limit) return { rows, next, warning: `${queue} is long. Press Next to search on.` };
    return { rows, next };
  },
};
