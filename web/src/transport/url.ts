import { domainOf, readAddress } from "../base/address.ts";
import { badOption } from "../base/options.ts";

export function isLoopback({ hostname }: URL): boolean {
  return /(?:^|\.)localhost$|^127\.[\d.]+$|^0\.0\.0\.0$|^\[::1?\]$/.test(hostname);
}

/** Turns the usual spellings of a node's location into its WebSocket URL. Throws `bad-option`. */
export function nodeUrl(given: string | URL, page: string | undefined = globalThis.location?.href): URL {
  const text = String(given ?? "").trim();
  let url: URL | undefined;
  try {
    // In a page, a bare word such as "ws" or "app/ws" is a relative path and not a host.
    const isUrl =
      /^(?:[a-z][a-z\d+.-]*:\/|(?:ws|http)s?:|[./])/i.test(text) ||
      (page && !/^(?:localhost\b|[^/?]*[.:])/i.test(text));
    if (given != null) url = isUrl ? new URL(text, page) : withScheme(text, page);
  } catch {
    // Reported below.
  }
  if (!url || !/^(?:ws|http)s?:$/.test(url.protocol)) {
    throw badOption("the node URL", "ws://host/ws, wss://host/ws, host:port or, in a page, a relative URL", given);
  }
  url.protocol = url.protocol.replace("http", "ws");
  url.pathname = url.pathname.replace(/^\/+(?:ws\/*)?$|\/ws\/+$/, "/ws");
  url.hash = "";
  return url;
}

/** Applies `nodeUrl` to one location, to an array, or to a comma-separated list. */
export function nodeUrls(given: string | URL | readonly (string | URL)[]): URL[] {
  const list = typeof given === "string" ? given.split(",") : [given].flat();
  // Otherwise the rest of a path or a query with a comma would be taken for a host.
  if (typeof given === "string" && list.some((url) => String(url).includes("://") !== given.includes("://"))) {
    throw badOption("the node URL", "a list in which each URL has a scheme; a comma within one is %2C", given);
  }
  if (!list.length) throw badOption("the node URL", "a non-empty list", given);
  return list.map((url) => nodeUrl(url));
}

/** The node of a domain that no option names. It has TLS if the own node has, or if the domain is a public name. */
export function foreignNodeUrl(domain: string, own: URL): string {
  const secure = own.protocol === "wss:" || (/\.[a-z]/.test(domain) && !/\.localhost(?::|$)/.test(domain));
  return `${secure ? "wss" : "ws"}://${domain}/ws`;
}

function withScheme(text: string, page: string | undefined): URL {
  const rest = text.replace(/^:/, "localhost:");
  const url = new URL(`ws://${rest}`);
  const dottedName = !/^[\d.]+$|^[^.]*$/.test(url.hostname);
  const secure = dottedName || /^8?443$/.test(url.port) || page?.startsWith("https:");
  return secure && !isLoopback(url) ? new URL(`wss://${rest}`) : url;
}

/** A URL for error messages, without credentials or a query, which may hold secrets. */
export function displayUrl(url: string): string {
  return url.replace(/\/\/[^/]*@/, "//").replace(/\?.*/, "");
}

/** Whether a node's handshake names a valid domain. */
export function isDomain(value: unknown): value is string {
  if (typeof value !== "string" || value.length > 256 || value.includes("/")) return false;
  return readAddress(`domain://${value}`) !== undefined && domainOf(`domain://${value}`) !== "";
}
