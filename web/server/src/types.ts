// The public types. They need neither the DOM library nor Node.js's types.

export interface NodeOptions {
  /**
   * The node's configuration as an object, or the path of its YAML file. Paths inside an object must be absolute.
   * An `auth.jwt` without a key gets a random secret.
   */
  config?: Record<string, unknown> | string;
  /** The data folder, or `true` for a temporary one. By default the node stores nothing. */
  data?: string | boolean;
  /** Further flags of `hyroute serve`. A TCP listener with port 0, as in `--mqtt=127.0.0.1:0`, gets a free port. */
  flags?: readonly string[];
  /** The port on 127.0.0.1. By default a free one. */
  port?: number;
  /** Further environment variables. The node inherits yours, except those that begin with `HYROUTE_`. */
  env?: Record<string, string | undefined>;
  /** Gets each line that the node prints. */
  log?: (line: string) => void;
}

/** The claims of a token. */
export interface Claims {
  /** The user. */
  sub: string;
  /** The expiry in Unix seconds. By default in an hour. */
  exp?: number;
  /** The names that the user may register. */
  names?: readonly string[];
  rights?: readonly Right[];
  [claim: string]: unknown;
}

/** Permissions for the queues, topics and rooms that match a pattern. */
export interface Right {
  pattern: string;
  type?: "anycast" | "multicast";
  send?: boolean;
  consume?: boolean;
  browse?: boolean;
  createAddress?: boolean;
  manage?: boolean;
  observe?: boolean;
  append?: boolean;
}

/** The ports of the listeners that `flags` turned on. */
export type Ports = Partial<Record<"stomp" | "mqtt" | "amqp" | "metrics", number>>;

/** A node that `startNode` started. Calls of `stop`, `kill` and `restart` take effect in their order. */
export interface LocalNode {
  /** The URL for `connect`, such as `ws://localhost:20417/ws`. */
  readonly url: string;
  /** The same server over HTTP, such as `http://localhost:20417`. */
  readonly httpUrl: string;
  readonly port: number;
  readonly ports: Readonly<Ports>;
  /** Signs a token with the configuration's `auth.jwt.secret`. It adds `iat`, `exp`, and any `aud` and `iss`. */
  token(claims: Claims): string;
  /** Shuts the node down, and deletes its temporary files. */
  stop(): Promise<void>;
  /** Ends the node at once, like a crash. Its data and ports are kept for `restart`. */
  kill(): Promise<void>;
  /** Starts the node again, with the same ports and data. A running node is shut down first. */
  restart(): Promise<void>;
}
