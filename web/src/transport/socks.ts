// Connects through a SOCKS5 proxy in Node.js. As in Go, the proxy resolves the node's name.
import { builtin, type Socket } from "../base/builtins.ts";
import { messageOf } from "../base/errors.ts";

/** What is used of the `socks` package. */
export interface SocksPackage {
  SocksClient: { createConnection(options: object): Promise<unknown> };
}

/** The `createConnection` option of an HTTP request. */
export type CreateConnection = (options: unknown, done: (error: Error | null, socket?: Socket) => void) => void;

const hostOf = (url: URL): string => url.hostname.replace(/^\[|\]$/g, "");

/** `signal` closes the connection. */
export function throughSocks(socks: SocksPackage, proxy: URL, url: URL, signal: AbortSignal): CreateConnection {
  async function connect(): Promise<Socket> {
    const net = builtin("net");
    const secure = url.protocol === "wss:";
    const server = { host: hostOf(proxy), port: Number(proxy.port || 1080) };
    const login = { userId: decodeURIComponent(proxy.username), password: decodeURIComponent(proxy.password) };
    const host = hostOf(url);
    const socket = net.connect({ ...server, signal });
    await new Promise((resolve, reject) => socket.on("error", reject).on("connect", resolve));
    await socks.SocksClient.createConnection({
      command: "connect",
      proxy: { type: 5, ...server, ...login },
      destination: { host, port: Number(url.port || (secure ? 443 : 80)) },
      existing_socket: socket,
    });
    return secure ? builtin("tls").connect({ socket, host, servername: net.isIP(host) ? "" : host }) : socket;
  }
  return (_, done) => {
    connect().then(
      (socket) => done(null, socket),
      (cause) => done(new Error(messageOf(cause) || cause.code)), // the package's error holds the password
    );
  };
}
