// What "hyroute" is under the `node` condition: the same client, with a WebSocket that knows proxies, with the keys of
// node:crypto, and in need of no file that a server build may leave behind.
import { platformKeys, usePlatformKeys } from "../base/platform-keys.ts";
import { type ConnectOptions, connect as connectWith, load as loadFrom, type Runtime } from "../index.ts";
import { nodeWebSocket } from "../transport/node-websocket.ts";
import { nodeKeys } from "./keys.ts";
import { loadPackage, moduleIfMissing } from "./resources.ts";

export * from "../index.ts";

export function connect(url: Parameters<typeof connectWith>[0], options: ConnectOptions = {}): Promise<Runtime> {
  // webpack's optimiser turns the same as one conditional call into a syntax error.
  const keys = platformKeys ?? nodeKeys();
  usePlatformKeys(keys);
  if (typeof options !== "object") return connectWith(url, options);
  const WebSocket = options?.WebSocket || nodeWebSocket(loadPackage);
  const module = options?.module ?? moduleIfMissing();
  return connectWith(url, { ...options, WebSocket, module });
}

export const load: typeof loadFrom = (module) => loadFrom(module ?? moduleIfMissing());
