// The default WebSocket on Node.js: it uses the environment's proxy, and its errors say what refused the connection.

import { builtin } from "../base/builtins.ts";
import { type Environment, namesAProxy, proxyFor } from "./proxy-settings.ts";
import { type CreateConnection, type SocksPackage, throughSocks } from "./socks.ts";
import { describeRefusal, type Refusal } from "./upgrade-hint.ts";

/** What is used of the `ws` package's class. */
interface WsSocket {
  on(event: "error", handler: (error: Error & { code?: string }) => void): void;
  on(event: "open" | "close", handler: () => void): void;
  on(event: "unexpected-response", handler: (request: unknown, response: WsResponse) => void): void;
  terminate(): void;
}
type WsClass = new (url: URL, protocols: string, options: Omit<Route, "note">) => WsSocket;
type WsResponse = Omit<Refusal, "statusText"> & { statusMessage: string };
type ProxyAgentClass = new (proxy: URL, options: { signal: AbortSignal }) => unknown;

/** What undici, which implements the global WebSocket, publishes about a request. */
interface UndiciMessage {
  request: { origin: unknown; path: string };
  response?: Omit<Refusal, "headers"> & { headers: unknown[] };
  error?: Error & { code?: string };
}

/** The way to one URL. `note` is for the error message. */
interface Route {
  agent?: unknown;
  createConnection?: CreateConnection;
  note: string;
}

const warned = new Set<string>();

/** Returns the exports of an npm package, or throws. */
type LoadPackage = (name: "ws" | "socks" | "https-proxy-agent") => unknown;

/** Prefers the global WebSocket, which cannot be given a proxy. Undefined if there is none to be had. */
export function nodeWebSocket(loadPackage: LoadPackage): typeof WebSocket | undefined {
  const { process } = globalThis as { process?: { env: Environment; getBuiltinModule?: unknown } };
  const env = process?.env ?? {};
  const Global = globalThis.WebSocket as typeof WebSocket | undefined;
  if (Global && !globalThis.navigator?.userAgent?.startsWith("Node.js")) return Global; // Bun, Deno or jsdom
  const replacedByProgram = Global && !(Global.prototype instanceof EventTarget);
  if (Global && (replacedByProgram || !process?.getBuiltinModule)) return Global;
  if (Global && !namesAProxy(env)) return extendGlobal(Global, env);
  try {
    return extendWs(loadPackage("ws") as WsClass, env, loadPackage);
  } catch {
    return Global && extendGlobal(Global, env);
  }
}

/** Connects directly where the proxy cannot be used, because the node may well be reachable without it. */
function withoutProxy(reason: string): Route {
  const text = `the proxy in HTTPS_PROXY or HTTP_PROXY is not used: ${reason}`;
  if (!warned.has(text)) console.warn(`hyroute: ${text}`);
  warned.add(text);
  return { note: `; ${text}` };
}

function findRoute(url: URL, env: Environment, signal: AbortSignal, loadPackage: LoadPackage): Route {
  const setting = proxyFor(url, env);
  if (!setting) return { note: "" };
  const proxy = URL.canParse(setting) ? new URL(setting) : undefined;
  if (!proxy || !/^(?:https?|socks5h?):$/.test(proxy.protocol))
    return withoutProxy("it is not an http:, https:, socks5: or socks5h: URL");
  const note = `; through the proxy ${proxy.host}`;
  const name = proxy.protocol.startsWith("socks") ? "socks" : "https-proxy-agent";
  try {
    const loaded = loadPackage(name);
    if (name === "socks") return { createConnection: throughSocks(loaded as SocksPackage, proxy, url, signal), note };
    const { HttpsProxyAgent } = loaded as { HttpsProxyAgent: ProxyAgentClass };
    return { agent: new HttpsProxyAgent(proxy, { signal }), note };
  } catch {
    return withoutProxy(`the "${name}" package could not be loaded`);
  }
}

function extendWs(Ws: WsClass, env: Environment, loadPackage: LoadPackage): typeof WebSocket {
  return class extends Ws {
    constructor(location: string, protocol: string) {
      const url = new URL(location);
      const tunnel = new AbortController();
      const { note, ...options } = findRoute(url, env, tunnel.signal, loadPackage);
      super(url, protocol, options);
      let refusal: string | undefined;
      this.on("unexpected-response", (_, { statusCode, statusMessage, headers }) => {
        refusal = describeRefusal(url, { statusCode, statusText: statusMessage, headers });
        this.terminate();
      });
      this.on("error", (error) => {
        error.message = (refusal ?? (error.message || error.code)) + note;
      });
      this.on("close", () => tunnel.abort()); // the agent would wait for a silent proxy for ever
    }
  } as unknown as typeof WebSocket;
}

// The error event of the global WebSocket names no cause, but undici publishes it on these channels.
const undiciChannels = ["undici:request:headers", "undici:request:error"];

function extendGlobal(Global: typeof WebSocket, env: Environment): typeof WebSocket {
  const { subscribe, unsubscribe } = builtin("diagnostics_channel");
  return class extends Global {
    constructor(location: string | URL, protocol?: string | string[]) {
      super(location, protocol);
      const url = new URL(location);
      const note = proxyFor(url, env) ? withoutProxy('the "ws" package could not be loaded').note : "";
      let cause: string | undefined;
      const observe = (message: unknown): void => {
        cause ??= describeUndiciFailure(url, message as UndiciMessage);
      };
      const stop = (): void => {
        for (const name of undiciChannels) unsubscribe(name, observe);
      };
      for (const name of undiciChannels) subscribe(name, observe);
      for (const type of ["open", "error", "close"]) this.addEventListener(type, stop);
      this.addEventListener("error", (event) => {
        Object.defineProperty(event, "message", { value: (cause ?? (event as ErrorEvent).message ?? "") + note });
      });
    }
  };
}

function describeUndiciFailure(url: URL, { request, response, error }: UndiciMessage): string | undefined {
  if (`${request.origin}${request.path}` !== url.origin.replace("ws", "http") + url.pathname + url.search) return;
  if (!response) return error?.message || error?.code;
  const headers: Refusal["headers"] = {};
  for (let i = 0; i < response.headers.length; i += 2) {
    headers[String(response.headers[i]).toLowerCase()] = String(response.headers[i + 1]);
  }
  return describeRefusal(url, { ...response, headers });
}
