import type { NameIn, ValidSchema } from "../api/schema.ts";
import { startTimer } from "../base/async.ts";
import { rejection } from "../base/errors.ts";
import type { Message, Untyped } from "../base/message.ts";
import { defaultDeadline, duration, type RequestOptions, type SendOptions, type Sent } from "../base/options.ts";
import { type ConnectOptions, connect as connectWithModule } from "../index.ts";
import type { Runtime } from "../runtime.ts";
import module from "./hyroute.wasm";

type NodeUrl = Parameters<typeof connectWithModule>[0];

/** The options of `connect` that `send` and `request` take too. */
export type OneShotOptions = Pick<ConnectOptions, "token" | "domain" | "nodes" | "encryption" | "pins">;

/**
 * `connect` with the module built in. The runtime belongs to the request or Durable Object that creates it. In a
 * request, close it before that ends.
 */
export function connect<App extends ValidSchema<App> = Untyped, Own extends NameIn<App, "endpoints"> = Untyped>(
  url: NodeUrl,
  options: ConnectOptions = {},
): Promise<Runtime<App, Own>> {
  return connectWithModule(url, typeof options === "object" ? { module, ...options } : options);
}

/** Connects, sends one message and disconnects. The deadline includes connecting. */
export function send(
  url: NodeUrl,
  to: string,
  value: unknown,
  options: SendOptions & OneShotOptions = {},
): Promise<Sent> {
  return once(url, to, options, (me, rest) => me.send(to, value, rest));
}

/**
 * Connects, waits for the response to one request and disconnects. The deadline includes connecting. Defaults and
 * errors are those of `Runtime.request`.
 *
 * @example
 * ```ts
 * import { request } from "hyroute/cloudflare";
 *
 * export default {
 *   async fetch() {
 *     const response = await request("wss://example.org/ws", "counter-1", 1);
 *     return Response.json(response.value);
 *   },
 * };
 * ```
 */
export function request(
  url: NodeUrl,
  to: string,
  value: unknown,
  options: RequestOptions & OneShotOptions = {},
): Promise<Message> {
  return once(url, to, options, (me, rest) => me.request(to, value, rest));
}

async function once<T>(
  url: NodeUrl,
  to: string,
  { token, domain, nodes, encryption, pins, ...options }: RequestOptions & OneShotOptions,
  call: (me: Runtime, options: RequestOptions) => Promise<T>,
): Promise<T> {
  const { signal, deadline } = options;
  const limit = duration("deadline", deadline) ?? defaultDeadline;
  const end = Date.now() + limit;
  const late = new AbortController();
  const timer = startTimer(limit, () => late.abort());
  const either = signal ? AbortSignal.any([signal, late.signal]) : late.signal;
  const me = await connect(url, { token, domain, nodes, encryption, pins, signal: either })
    .catch((error) => Promise.reject(late.signal.aborted ? rejection("no-message-node", to, false) : error))
    .finally(() => clearTimeout(timer));
  try {
    return await call(me, { ...options, deadline: Math.max(1, end - Date.now()) });
  } finally {
    await me.close();
  }
}
