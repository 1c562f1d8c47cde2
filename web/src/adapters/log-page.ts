import { badOption } from "../base/options.ts";

/** The parsed answer of the HTTP API to `GET logs/ROOM`, or the items of several answers (docs/http-api.md). */
export interface LogPage {
  /** The oldest first. */
  readonly items: readonly object[];
}

/** An item as the HTTP API writes it. `bytes` and `cbor` are in base64. */
export interface PageItem {
  readonly type: string;
  readonly position: string;
  readonly id: string;
  readonly time?: string;
  readonly user?: string;
  readonly value?: unknown;
  readonly text?: string;
  readonly bytes?: string;
  readonly cbor?: string;
}

/** Throws `bad-option` for anything but a page, such as the API's answer to a call that it refused. */
export function itemsOf(page: LogPage): readonly PageItem[] {
  const items = page?.items;
  if (Array.isArray(items) && items.every((item) => typeof item?.type === "string")) return items;
  const expected = "the parsed answer to GET logs/ROOM, with its items";
  throw badOption("preloaded", expected, JSON.stringify(page)?.slice(0, 200));
}

export function fromBase64(text: string): Uint8Array {
  const binary = atob(text);
  return new Uint8Array(binary.length).map((_, i) => binary.charCodeAt(i));
}
