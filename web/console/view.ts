// What the console's listings have in common.
import type { Paging } from "./answers.ts";
import type { Query, Session } from "./session.ts";
import type { Column, Row } from "./table.ts";

/** The rows of one page. */
export const limit = 50;

export interface Page extends Paging {
  rows: Row[];
}

/** Which rows a view shows. */
export interface Choice {
  /** The text of the search, or the name of the view's room, user or queue. */
  subject: string;
  /** The order, as the HTTP API names it. */
  sort: string;
  /** The previous page's `next`. */
  after: string;
}

export interface View {
  title: string;
  /** For the view of one room, user or queue, the listing that leads to it. */
  parent?: string;
  /** For a view that stands below a queue's figures, the other such view. */
  sibling?: string;
  /** The placeholder of its search, if it has one. */
  search?: string;
  /** The order until the user chooses one. */
  sort?: string;
  /** The view is read only on request, because its answer can have megabytes. */
  once?: boolean;
  columns: Column[];
  read(session: Session, choice: Choice): Promise<Page>;
}

export function linkTo(view: string, subject: string, sort = ""): string {
  const place = subject ? String(new URLSearchParams({ [view]: subject })) : view;
  return sort ? `#${place}&sort=${sort}` : `#${place}`;
}

/** The query of a listing by name. A search with a wildcard as a word is a pattern, and any other a part of a name. */
export function queryOf({ subject, sort, after }: Choice): Query {
  const option = /(?:^|\.|:\/\/\/)[#*](?:\.|$)/.test(subject) ? "match" : "contains";
  return { [option]: subject, sort, after, limit };
}
