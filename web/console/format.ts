import { readable } from "../page/readable.ts";

const maxLength = 1000;

export function count(value: number): string {
  return value.toLocaleString("en");
}

export function rate(perSecond: number): string {
  return perSecond.toLocaleString("en", { maximumFractionDigits: perSecond < 100 ? 1 : 0 });
}

export function age(milliseconds: number): string {
  const seconds = Math.floor(milliseconds / 1000);
  const minutes = Math.floor(seconds / 60);
  const hours = Math.floor(minutes / 60);
  if (seconds < 120) return `${seconds} s`;
  if (minutes < 120) return `${minutes} min`;
  return hours < 48 ? `${hours} h` : `${Math.floor(hours / 24)} days`;
}

export function dateTime(time: string | undefined): string {
  return time ? new Date(time).toLocaleString() : "";
}

/** Escapes the characters that are invisible, or that would reverse the text around them. */
export function printable(text: string): string {
  const escaped = (character: string): string => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`;
  return text.replace(/[^\P{Cc}\s]|\p{Bidi_Control}/gu, escaped);
}

/** A queue's or topic's full name without its percent-encoding. */
export function decoded(name: string): string {
  try {
    return decodeURIComponent(name);
  } catch {
    return name; // a header or the page's URL can have any text
  }
}

/** The names that a client has chosen, without the part that all have in common. */
export function shortNames(addresses: string[] = []): string {
  return addresses.map((address) => address.replace(/^hyperty:\/\/[^/]+\//, "")).join(", ");
}

export function bytesOf(base64: string): Uint8Array {
  const binary = atob(base64);
  return new Uint8Array(binary.length).map((_, i) => binary.charCodeAt(i));
}

/** The beginning of a value, as text. */
export function preview(value: unknown): string {
  const text = textOf(value);
  if (text.length <= maxLength) return text;
  // A mere slice would keep the whole text in memory.
  return [...text.slice(0, maxLength), "…"].join("");
}

function textOf(value: unknown): string {
  if (typeof value === "string") return value;
  if (value instanceof Uint8Array) return textOfBytes(value);
  try {
    return JSON.stringify(value, readable) ?? "";
  } catch {
    return "(nested too deeply to show)";
  }
}

/** MQTT and STOMP clients often send text without a content type, so bytes that look like text are shown as such. */
function textOfBytes(bytes: Uint8Array): string {
  const text = new TextDecoder().decode(bytes.subarray(0, 4 * maxLength + 4), { stream: true });
  if (text && !/\ufffd|[^\P{Cc}\s]/u.test(text)) return text;
  const hex = Array.from(bytes.subarray(0, 32), (byte) => byte.toString(16).padStart(2, "0"));
  return `${count(bytes.length)} bytes: ${hex.join(" ")}${hex.length < bytes.length ? " …" : ""}`;
}
