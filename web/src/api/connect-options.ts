import type { Warning } from "../base/errors.ts";
import { checkOptions, type OptionNames } from "../base/option-names.ts";
import type { ListenOptions } from "../base/options.ts";
import type { Decide, Policy } from "../base/policy.ts";
import type { GlobalClass, ModuleSource } from "../core/module.ts";
import type { Store } from "../storage/store.ts";
import type { Token } from "../transport/login.ts";
import type { Encryption } from "../transport/privacy.ts";

/**
 * Options of `connect`. `concurrency` applies to the runtime's own address. The manual has more on each option
 * (docs/javascript.md).
 *
 * @example
 * ```ts
 * import { connect } from "hyroute";
 *
 * const me = await connect("wss://example.org/ws", {
 *   name: "alice",
 *   token: async () => (await fetch("/token")).text(),
 *   warning: console.warn,
 * });
 * await me.ready;
 * console.log(me.address);
 * await me.close();
 * ```
 */
export interface ConnectOptions extends ListenOptions {
  /** The last part of the runtime's address, or a full address. Default: the fingerprint of its key. */
  name?: string;
  /**
   * A login token (JWT), or a function that is called on each connection, before each expiry and after a refusal. With
   * a `store`, and in a page, `connect` waits up to 5 s for the function, because the key depends on the user.
   */
  token?: Token | undefined;
  /** Called in place of `token` after the node has forbidden a join or subscription, to bypass a cache. */
  freshToken?: (() => string | Promise<string>) | undefined;
  /** When relayed messages may be plaintext. By default only plain JSON is (docs/encryption.md). */
  encryption?: Encryption | undefined;
  /** Fingerprints by name or address. No other runtime is accepted as the owner of such a name. */
  pins?: Readonly<Record<string, string>> | undefined;
  /** The node's domain. Needed if it is neither the URL's host nor a parent of it. Other domains are refused. */
  domain?: string;
  /** The nodes of other domains that may be used: URLs by domain. */
  nodes?: Readonly<Record<string, string>>;
  /** False disables direct connections. By default they are used wherever RTCPeerConnection exists. */
  direct?: boolean;
  /** Where hyroute.wasm comes from, or the result of `load`. Default: beside this script. */
  module?: ModuleSource;
  /** 32 secret bytes to derive the key from. By default a page stores its key, and others get a new one each run. */
  seed?: Uint8Array;
  /**
   * Saves sessions and pending messages when the page unloads, and resumes them (see `Runtime.restored`). A duplicated
   * tab gets its own address.
   */
  keep?: boolean;
  /** Keeps the key, sessions and pending messages across crashes, outside browsers (docs/storage.md). */
  store?: Store;
  /** Rules that apply from the first message (see `Runtime.setPolicy`). With them, `connect` waits for the module. */
  policy?: Policy;
  /**
   * Decides where a rule says `ask`. An error, or no answer within a minute, means no. One sender can cause 250 open
   * questions.
   */
  decide?: Decide;
  /** STUN and TURN servers to use in place of the node's. */
  iceServers?: { urls: string | string[]; username?: string; credential?: string }[];
  /** `"relay"` uses only TURN servers, so that peers do not learn this computer's IP addresses. */
  ice?: "all" | "relay";
  /** The most WebRTC connections that carry bulk data to a distant peer, from 1 to 16. Default 16. */
  connectionsPerPeer?: number | undefined;
  /** Milliseconds that `ready` waits for the node. Default 10,000. */
  readyTimeout?: number;
  /** Cancels `connect`. It has no effect afterwards. */
  signal?: AbortSignal;
  /** Receives all warnings, including those that come before `on("warning")` can be called. */
  warning?: (warning: Warning) => void;
  /** Receives the core's input and output line by line, for `hyroute replay`. */
  trace?: (line: string) => void;
  /** A WebSocket class to use in place of the global one. */
  WebSocket?: GlobalClass<"WebSocket">;
  /** A WebRTC class to use in place of the global one, such as that of `werift` in Node.js. */
  RTCPeerConnection?: GlobalClass<"RTCPeerConnection">;
}

const connectOptions: OptionNames<ConnectOptions> = {
  name: true,
  token: true,
  freshToken: true,
  concurrency: true,
  encryption: true,
  pins: true,
  domain: true,
  nodes: true,
  direct: true,
  module: true,
  seed: true,
  keep: true,
  store: true,
  policy: true,
  decide: true,
  iceServers: true,
  ice: true,
  connectionsPerPeer: true,
  readyTimeout: true,
  signal: true,
  warning: true,
  trace: true,
  WebSocket: true,
  RTCPeerConnection: true,
};

// Providers of TURN servers return the last two, which browsers once had.
const iceServerOptions = { urls: true, username: true, credential: true, url: false, credentialType: false };

export function checkConnectOptions(options: ConnectOptions): void {
  checkOptions("connect", options, connectOptions);
  for (const server of [options.iceServers ?? []].flat()) checkOptions("iceServers", server, iceServerOptions);
}
