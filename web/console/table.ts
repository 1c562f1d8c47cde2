import { make } from "../page/elements.ts";
import { printable } from "./format.ts";

/** A column's heading, the class of its cells, and the name of its order in the HTTP API. */
export type Column = [heading: string, style?: "" | "number" | "short" | "code" | "badge", sort?: string];

export interface Row {
  /** Identifies the row from one update to the next. */
  key: string;
  cells: (string | undefined)[];
  /** Where the first cell leads. */
  link?: string;
  /** Makes the row stand out. */
  mark?: "growing" | "dead-letters";
}

/** A table of plain text. It is updated in place, so that the keyboard's focus and a selection stay. */
export class Table {
  readonly #columns: Column[];
  readonly #headings: HTMLElement[];
  readonly #body: HTMLTableSectionElement;
  #elements = new Map<string, HTMLTableRowElement>();

  constructor(table: HTMLTableElement, columns: Column[]) {
    table.replaceChildren();
    this.#columns = columns;
    this.#headings = columns.map(([heading, style]) => make("th", style, heading));
    const head = table.createTHead().insertRow();
    head.append(...this.#headings);
    this.#body = table.createTBody();
    this.show([]);
  }

  /** Turns the headings into links that choose an order. */
  offerSorting(current: string, linkOf: (sort: string) => string): void {
    for (const [i, [heading, , sort]] of this.#columns.entries()) {
      if (!sort) continue;
      const anchor = make("a", "", heading);
      anchor.href = linkOf(sort);
      this.#headings[i]!.replaceChildren(anchor);
      if (sort === current) this.#headings[i]!.ariaSort = sort === "name" ? "ascending" : "descending";
    }
  }

  /** Shows these rows, without the columns that are empty in all of them. */
  show(rows: Row[]): void {
    const used = this.#columns.map((_, i) => rows.some(({ cells }) => cells[i]));
    for (const [i, heading] of this.#headings.entries()) heading.hidden = !used[i];
    this.#arrange(rows);
    for (const { key, cells, mark = "" } of rows) {
      const element = this.#elements.get(key)!;
      element.dataset.mark = mark;
      for (const cell of element.cells) {
        cell.hidden = !used[cell.cellIndex];
        const text = printable(cells[cell.cellIndex] ?? "");
        const target = cell.querySelector("a") ?? cell;
        if (target.textContent === text) continue;
        target.replaceChildren(...(this.#columns[cell.cellIndex]![1] ? [text] : breakable(text)));
      }
    }
  }

  #arrange(rows: Row[]): void {
    const previous = this.#elements;
    this.#elements = new Map(rows.map((row) => [row.key, previous.get(row.key) ?? this.#create(row)]));
    for (const [key, element] of previous) {
      if (!this.#elements.has(key)) element.remove();
    }
    let next = this.#body.firstChild;
    for (const element of this.#elements.values()) {
      if (element === next) next = element.nextSibling;
      else this.#body.insertBefore(element, next);
    }
  }

  #create({ link }: Row): HTMLTableRowElement {
    const element = make("tr");
    for (const [heading, style] of this.#columns) {
      const cell = make("td", style);
      cell.dataset.heading = heading;
      element.append(cell);
    }
    if (link) {
      const anchor = make("a");
      anchor.href = link;
      element.cells[0]!.append(anchor);
    }
    return element;
  }
}

/** Lets a name that does not fit break between its words. */
function breakable(name: string): (string | Node)[] {
  return name.split(/(?<=[./_])(?![./_])/).flatMap((word) => [word, make("wbr")]);
}
