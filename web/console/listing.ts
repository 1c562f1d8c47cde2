import { byId, setText } from "../page/elements.ts";
import { count, printable } from "./format.ts";
import { poll } from "./poll.ts";
import type { Session } from "./session.ts";
import { Table } from "./table.ts";
import { linkTo, type Page, type View } from "./view.ts";
import { views } from "./views.ts";

/** Where a page begins. */
interface Cursor {
  after: string;
  skipped: number;
}

const incomplete = "This list may be incomplete, because a node has not answered or has just restarted.";

/** Shows one view, page by page, and keeps it up to date until it is closed. */
export class Listing {
  readonly #session: Session;
  readonly #view: View;
  readonly #subject: string;
  readonly #sort: string;
  readonly #table: Table;
  /** The beginning of each page from the second to the current one. */
  #cursors: Cursor[] = [];
  #polling = new AbortController();

  constructor(session: Session, name: string, subject: string, sort: string) {
    const view = views.get(name)!;
    this.#session = session;
    this.#view = view;
    this.#subject = subject;
    this.#sort = sort || (view.sort ?? "");
    this.#table = new Table(byId("rows"), view.columns);
    setText(byId("title"), view.parent && !view.sibling ? `${view.title} ${printable(subject)}` : view.title);
    byId("refresh").hidden = !view.once;
    byId("refresh").onclick = () => this.#open([]);
    this.#offerSearch(name, sort);
    this.#offerSorting(name);
    this.#offerSibling();
    this.#show({ rows: [] });
    this.#open(history.state?.cursors ?? []);
  }

  close(): void {
    this.#polling.abort();
    this.#show({ rows: [] });
    byId("rows").replaceChildren();
    setText(byId("title"), "");
    byId<HTMLInputElement>("filter").value = "";
    byId<HTMLAnchorElement>("sibling").href = "#";
  }

  #offerSibling(): void {
    const { sibling } = this.#view;
    const link = byId<HTMLAnchorElement>("sibling");
    link.hidden = !sibling;
    if (!sibling) return;
    link.href = linkTo(sibling, this.#subject);
    setText(link, views.get(sibling)!.title);
  }

  #offerSearch(name: string, sort: string): void {
    const { search } = this.#view;
    const input = byId<HTMLInputElement>("filter");
    byId("search").hidden = !search;
    if (!search) return;
    input.placeholder = search;
    input.value = this.#subject;
    byId("search").onsubmit = (event) => {
      event.preventDefault();
      const subject = input.value.trim();
      if (subject === this.#subject) this.#open([]);
      else location.hash = linkTo(name, subject, sort);
    };
  }

  /** A narrow screen has no headings, so it gets a menu. */
  #offerSorting(name: string): void {
    const linkOf = (sort: string): string => linkTo(name, this.#subject, sort);
    const menu = byId<HTMLSelectElement>("sort");
    const options = this.#view.columns.flatMap(([heading, , sort]) => (sort ? [new Option(heading, sort)] : []));
    this.#table.offerSorting(this.#sort, linkOf);
    byId("order").hidden = options.length === 0;
    menu.replaceChildren(...options);
    menu.value = this.#sort;
    menu.onchange = () => location.assign(linkOf(menu.value));
  }

  #open(cursors: Cursor[]): void {
    this.#cursors = cursors;
    history.replaceState({ cursors }, ""); // the browser's Back returns to this page
    this.#polling.abort();
    this.#polling = new AbortController();
    setText(byId("range"), "Loading…");
    const choice = { subject: this.#subject, sort: this.#sort, after: cursors.at(-1)?.after ?? "" };
    void poll(this.#polling.signal, {
      once: this.#view.once,
      read: () => this.#view.read(this.#session, choice),
      show: (page) => this.#show(page),
      failed: (text) => setText(byId("notice"), `This list is not up to date. ${text}`),
      refused: (warning) => this.#show({ rows: [], warning }),
    });
  }

  #show(page: Page): void {
    const cursors = this.#cursors;
    const skipped = cursors.at(-1)?.skipped ?? 0;
    this.#table.show(page.rows);
    setText(byId("notice"), printable(page.warning ?? (page.complete === false ? incomplete : "")));
    setText(byId("range"), rangeOf(page, skipped));
    const previous = cursors.length > 0 ? cursors.slice(0, -1) : undefined;
    const next = page.next ? [...cursors, { after: page.next, skipped: skipped + page.rows.length }] : undefined;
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
