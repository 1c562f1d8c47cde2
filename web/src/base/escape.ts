import { checkOptions, type OptionNames } from "./option-names.ts";

/** The `names` section of a node's configuration, if it differs from the defaults. */
export interface NameSyntax {
  /** Default: `.` */
  separator?: string;
  /** Default: `*` */
  singleWord?: string;
  /** Default: `#` */
  anyWords?: string;
}

const syntaxOptions: OptionNames<NameSyntax> = { separator: true, singleWord: true, anyWords: true };

/** Returns any ID as one word of the name of a room, queue or topic: `inbox.${escapeName(id)}`. */
export function escapeName(id: string, syntax: NameSyntax = {}): string {
  if (typeof syntax !== "number") checkOptions("escapeName", syntax, syntaxOptions); // `map` passes an index
  const { separator = ".", singleWord = "*", anyWords = "#" } = syntax;
  if (typeof id !== "string" || id === "") throw new TypeError("the ID to escape must be a string that is not empty");
  if (id === singleWord || id === anyWords) return `\\${id}`;
  return Array.from(id, (c) => (c === "\\" || c === separator ? `\\${c}` : c)).join("");
}

/** Returns the word of a right's pattern that matches this ID and no other: `rooms.inbox.${escapePattern(id)}`. */
export function escapePattern(id: string, syntax: NameSyntax = {}): string {
  const { separator = ".", singleWord = "*", anyWords = "#" } = syntax;
  const word = escapeName(id, syntax);
  if (id === singleWord || id === anyWords) return word;
  if (/^[+>*#]$/.test(word)) return `\\${word}`;
  const isReserved = (c: string) => c === singleWord || c === anyWords || (c === "/" && separator !== "/");
  const escaped = Array.from(word, (c) => (isReserved(c) ? `\\${c}` : c)).join("");
  return escaped.replace(/^\p{White_Space}|\p{White_Space}$/gu, "\\$&");
}
