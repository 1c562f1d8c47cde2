import { byId, make, setText } from "../page/elements.ts";
import type { Delivered, Runtime, Warning } from "../src/index.ts";
import type { Queues } from "./answers.ts";
import { count, decoded, preview } from "./format.ts";
import { root, type Session } from "./session.ts";
import { mqttWarning, withoutPrefix } from "./spelling.ts";
import { type Column, type Row, Table } from "./table.ts";
import { linkTo } from "./view.ts";

const maxRows = 200;
const drawDelay = 100;
const columns: Column[] = [["Number", "short"], ["Received", "short"], ["Topic"], ["User"], ["Value", "code"]];
const timeOfDay = new Intl.DateTimeFormat(undefined, { timeStyle: "medium" });

/** The newest messages of a topic or pattern, from a subscription that publishers do not notice. */
export class Tail {
  readonly #table = new Table(byId("messages"), columns);
  #following = new AbortController();
  #rows: Row[] = [];
  #received = 0;
  #drawing = false;

  async follow(typed: string, session: Session): Promise<void> {
    const topic = withoutPrefix(typed);
    this.clear();
    this.#following = new AbortController();
    const { signal } = this.#following;
    byId<HTMLButtonElement>("stop").disabled = false;
    setText(byId("tail-state"), "Subscribing…");
    try {
      checkPlain(topic);
      setText(byId("tail-notice"), mqttWarning(topic));
      void warnOfQueue(topic, session, signal);
      const runtime = await this.#connect(session.token, signal);
      const add = (message: Delivered): void => {
        if (!signal.aborted) this.#add(message);
      };
      await runtime.topic(topic).subscribe(add, { observe: true });
      signal.throwIfAborted();
      const following = `Following ${topic}, newest first.`;
      setText(byId("tail-state"), following);
      runtime.on("status", ({ kind, status, reason }) => {
        if (kind !== "node" || signal.aborted) return;
        if (status === "failed") this.#fail(`The node ended the connection: ${reason}`);
        else setText(byId("tail-state"), status === "live" ? following : "Reconnecting…");
      });
    } catch (error) {
      if (!signal.aborted) this.#fail((error as Error).message);
    }
  }

  /** Disconnects, and leaves the messages on the page. */
  stop(): void {
    this.#following.abort();
    byId<HTMLButtonElement>("stop").disabled = true;
    setText(byId("tail-state"), "Enter a topic or a pattern to see its messages as they are published.");
  }

  clear(): void {
    this.stop();
    this.#rows = [];
    this.#received = 0;
    this.#table.show([]);
    setText(byId("tail-notice"), "");
  }

  #fail(text: string): void {
    this.stop();
    setText(byId("tail-notice"), text);
  }

  /** Connects a runtime that closes when the signal aborts. */
  async #connect(token: string, signal: AbortSignal): Promise<Runtime> {
    // Only the tail needs the client, so the first page does not wait for it.
    const { connectToOwnNode } = await import("../page/own-node.ts").catch(() => {
      throw new Error("The client could not be loaded from the node. Reload the page.");
    });
    const runtime = await connectToOwnNode(root, {
      signal,
      token: token || undefined,
      direct: false,
      seed: crypto.getRandomValues(new Uint8Array(32)), // a stored key would be shared with the origin's other pages
      warning: (warning) => {
        if (!signal.aborted) this.#warn(warning);
      },
    });
    if (signal.aborted) await runtime.close();
    signal.addEventListener("abort", () => void runtime.close());
    return runtime;
  }

  #warn({ code, text }: Warning): void {
    if (code === "insecure-origin") return;
    setText(byId("tail-notice"), `${timeOfDay.format()}: ${text}`);
  }

  #add(message: Delivered): void {
    const { from, user, contentType = "" } = message;
    const value = /[/+]json\b/i.test(contentType) ? message.text() : message.value; // parsing rounds large numbers
    this.#received++;
    const key = count(this.#received);
    this.#rows.unshift({ key, cells: [key, timeOfDay.format(), decoded(from), user, preview(value)] });
    if (this.#rows.length > maxRows) this.#rows.pop();
    if (this.#drawing) return;
    this.#drawing = true;
    setTimeout(() => {
      this.#drawing = false;
      this.#table.show(this.#rows);
    }, drawDelay);
  }
}

/** Warns if a queue has the name that was taken for a topic's. */
async function warnOfQueue(name: string, session: Session, signal: AbortSignal): Promise<void> {
  if (/[*#]|^\w+:\/\//.test(name)) return;
  const match = `queue:///${encodeURIComponent(name)}`;
  const answer = await session.get<Queues>("queues", { match }).catch(() => undefined); // a hint is not worth an error
  const queue = answer?.queues.find(({ at }) => at.startsWith("queue:"));
  if (!queue || signal.aborted) return;
  const link = make("a", "", "Show the queue's messages");
  link.href = linkTo("queue", queue.at);
  byId("tail-notice").replaceChildren(`This is the topic ${name}, not the queue of that name. `, link);
}

/** Refuses the names with which a subscription would take messages from a queue, or set its parameters. */
function checkPlain(topic: string): void {
  if (!/^\/queue\/|::|\?/.test(topic)) return;
  throw new Error("The console only reads, so it follows no queue, and no name with ? (parameters).");
}
