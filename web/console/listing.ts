import { byId, setText } from "../page/elements.ts";
import { count } from "./format.ts";
import { poll } from "./poll.ts";
import type { Session } from "./session.ts";
import { Table } from "./table.ts";
import { limit, linkTo, type Page, type View, views } from "./views.ts";

const incomplete = "This list may be incomplete, because a node has not answered or has just restarted.";

/** Shows one view, page by page, and keeps it up to date until it is closed. */
export class Listing {
  readonly #session: Session;
  readonly #view: View;
  readonly #subject: string;
  readonly #table: Table;
  /** The `next` of each page before the current one. */
  #cursors: string[] = [];
  #polling = new AbortController();

  constructor(session: Session, name: string, subject: string) {
    const view = views.get(name)!;
    this.#session = session;
    this.#view = view;
    this.#subject = subject;
    this.#table = new Table(byId("rows"), view.columns);
    setText(byId("title"), view.parent ? `${view.title} ${subject}` : view.title);
    byId("refresh").hidden = !view.once;
    byId("refresh").onclick = () => this.#open([]);
    this.#offerFilter(name);
    this.#show({ rows: [] });
    this.#open([]);
  }

  close(): void {
    this.#polling.abort();
    this.#show({ rows: [] });
  }

  #offerFilter(name: string): void {
    const { filter } = this.#view;
    const input = byId<HTMLInputElement>("filter");
    byId("search").hidden = !filter;
    if (!filter) return;
    setText(byId("filter-label"), filter.label);
    input.placeholder = filter.placeholder;
    input.value = this.#subject;
    byId("search").onsubmit = (event) => {
      event.preventDefault();
      if (input.value === this.#subject) this.#open([]);
      else location.hash = linkTo(name, input.value);
    };
  }

  #open(cursors: string[]): void {
    this.#cursors = cursors;
    this.#polling.abort();
    this.#polling = new AbortController();
    setText(byId("range"), "Loading…");
    void poll(this.#polling.signal, {
      once: this.#view.once,
      read: () => this.#view.read(this.#session, this.#subject, cursors.at(-1) ?? ""),
      show: (page) => this.#show(page),
      failed: (text) => setText(byId("notice"), `This list is not up to date. ${text}`),
      refused: (warning) => this.#show({ rows: [], warning }),
    });
  }

  #show(page: Page): void {
    const cursors = this.#cursors;
    this.#table.show(page.rows);
    setText(byId("notice"), page.warning ?? (page.complete === false ? incomplete : ""));
    setText(byId("range"), rangeOf(page, cursors.length * limit));
    const previous = cursors.length > 0 ? cursors.slice(0, -1) : undefined;
    const next = page.next ? [...cursors, page.next] : undefined;
    for (const [id, target] of Object.entries({ previous, next })) {
      const button = byId(id);
      button.hidden = !previous && !next;
      button.setAttribute("aria-disabled", String(!target)); // a disabled button would lose the keyboard's focus
      button.onclick = target ? () => this.#open(target) : null;
    }
  }
}

function rangeOf({ rows, total, warning }: Page, skipped: number): string {
  if (rows.length === 0) return warning ? "" : "There is nothing to show.";
  const range = `${count(skipped + 1)} to ${count(skipped + rows.length)}`;
  return total === undefined ? range : `${range} of ${count(total)}`;
}
