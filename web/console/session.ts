import { parseExactly } from "./json.ts";

const requestTimeout = 60_000;

/** The node's own URL, which may have a proxy's prefix. */
export const root: URL = new URL("..", location.origin + location.pathname);

/** The parameters of a call. Empty ones are left out. */
export type Query = Record<string, string | number>;

/** An answer of the node that a repeated call would get again. */
export class Refusal extends Error {}

/** The subject of the call does not exist, but may come into being. */
export class Missing extends Refusal {}

export interface SessionEvents {
  /** A call has ended. `problem` says why it did not reach the API, and is empty if it did. */
  answered(problem: string): void;
  unauthorized(text: string): void;
}

/** The use of one token, or of none. Everything that was read with the token ends with the session's signal. */
export class Session {
  readonly token: string;
  readonly #events: SessionEvents;
  readonly #ended = new AbortController();
  readonly signal: AbortSignal = this.#ended.signal;
  /** Other calls wait for the first, so that a wrong token counts as one failed login. */
  #firstCall: Promise<unknown> | undefined;

  constructor(token: string, events: SessionEvents) {
    this.token = token;
    this.#events = events;
  }

  end(): void {
    this.#ended.abort();
  }

  /** Reads a route of the HTTP API. Rejects with a `Refusal`, or with another error if a later call may succeed. */
  get<Body>(route: string, query: Query = {}): Promise<Body> {
    const call = this.#read<Body>(route, query);
    this.#firstCall ??= call.catch(() => undefined);
    return call;
  }

  async #read<Body>(route: string, query: Query): Promise<Body> {
    await this.#firstCall;
    this.signal.throwIfAborted();
    const { status, body } = await this.#fetch(route, query);
    this.signal.throwIfAborted();
    const text = body?.text ?? (status ? `Unexpected answer with status ${status}` : "The node cannot be reached");
    // Valid tokens are exempt from the limit on failed logins.
    if (status === 401 || (status === 429 && text.includes("limits.failedLogins"))) {
      this.#events.unauthorized(text);
      throw new Refusal(text);
    }
    this.#events.answered(body ? "" : text);
    if (!body || status === 429 || status >= 500) throw new Error(text);
    if (status === 404) throw new Missing(text);
    if (status !== 200) throw new Refusal(text);
    return body as Body;
  }

  /** The status is 0 without an answer. The body is missing if it is not JSON, as on a proxy's error page. */
  async #fetch(route: string, query: Query): Promise<{ status: number; body?: { text?: string } }> {
    const url = new URL(`api/v1/${route}`, root);
    for (const [name, value] of Object.entries(query)) {
      if (value !== "") url.searchParams.set(name, String(value));
    }
    const headers: HeadersInit = this.token ? { Authorization: `Bearer ${this.token}` } : {};
    try {
      const response = await fetch(url, { headers, cache: "no-store", signal: AbortSignal.timeout(requestTimeout) });
      const body = response.text().then((text) => parseExactly(text) as { text?: string });
      return { status: response.status, body: await body.catch(() => undefined) };
    } catch {
      return { status: 0 };
    }
  }
}
