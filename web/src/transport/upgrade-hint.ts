/** An HTTP response that is no WebSocket upgrade. Header names are in lower case. */
export interface Refusal {
  statusCode: number;
  statusText: string;
  headers: Record<string, string | undefined>;
}

/** Describes the response and its likely cause. The Go client does the same. */
export function describeRefusal(url: URL, refusal: Refusal): string {
  const cause = likelyCause(url, refusal);
  return `the server answered ${refusal.statusCode} ${refusal.statusText}${cause ? `: ${cause}` : ""}`;
}

function likelyCause(url: URL, { statusCode: code, headers }: Refusal): string | undefined {
  const checkPath = "check the path; a node listens at /ws";
  const html = /html/i.test(headers["content-type"] ?? "");
  if (code === 426 || code === 101) {
    return "a proxy probably removed the WebSocket upgrade headers; it must pass Upgrade and Connection";
  }
  if (code === 407) return "a proxy wants a login; put user:password@ in its URL in HTTPS_PROXY or HTTP_PROXY";
  if (code === 511) return "a captive portal wants a login; open any web page in a browser";
  if (code === 502 || code === 504) return "a proxy could not reach the node";
  if (code === 404 || (code === 200 && !html)) return checkPath;
  if (code === 200) return `an HTML page, perhaps of a captive portal or a proxy; otherwise ${checkPath}`;
  if (code >= 300 && code < 400) return describeRedirect(url, headers.location);
  if (code === 400 && url.protocol === "ws:") return "if the server uses TLS, try wss://";
  return html ? "an HTML page, which a node does not send; a proxy or a captive portal is in the way" : undefined;
}

// Names only the host of the target, because a portal's URL may identify the user.
function describeRedirect(from: URL, location: string | undefined): string {
  if (!location || !URL.canParse(location, from)) return "a redirect, perhaps of a captive portal or a proxy";
  const to = new URL(location, from);
  if (to.hostname === from.hostname && to.protocol === "https:" && from.protocol === "ws:") {
    return "the server uses TLS; try wss://";
  }
  return `a redirect to ${to.host}, perhaps of a captive portal or a proxy that wants a login`;
}
