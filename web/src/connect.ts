import { inCurrentZone } from "./base/frameworks.ts";
import { checkConnectOptions, type ConnectOptions } from "./api/connect-options.ts";
import type { NameIn, ValidSchema } from "./api/schema.ts";
import type { Untyped } from "./base/message.ts";
import { badOption } from "./base/options.ts";
import type { CompiledModule, ModuleSource } from "./core/module.ts";
import { prepare } from "./core/module-loader.ts";
import { warmUp } from "./core/rehearsal.ts";
import type { Runtime } from "./runtime.ts";
import { start } from "./startup.ts";
import { StoredSession } from "./stored-session.ts";
import { defaultWebSocket } from "./transport/default-websocket.ts";
import { prepare as prepareWebRtc } from "./transport/peer.ts";

export type { ConnectOptions };

/**
 * Creates a runtime that is reached through the node at `url`. Several URLs of one cluster are tried in turn.
 *
 * Resolves when hyroute.wasm has arrived and the first connection attempt is over, even if that failed: the runtime
 * keeps trying, and `ready` reports the result. Messages can be sent at once. Rejects with `bad-option`, `bad-address`,
 * `other-domain`, `module`, `no-webassembly`, `wasm-unsafe-eval` or `aborted`.
 *
 * @typeParam App - The application's {@link Schema}. Without one, messages are untyped.
 * @typeParam Own - The `name` option, if the schema declares an endpoint of that name.
 */
export async function connect<App extends ValidSchema<App> = Untyped, Own extends NameIn<App, "endpoints"> = Untyped>(
  url: string | URL | readonly (string | URL)[],
  options: ConnectOptions = {},
): Promise<Runtime<App, Own>> {
  if (typeof options === "string") throw badOption("options", 'an object such as { name: "alice" }', options);
  checkConnectOptions(options);
  const { store } = options;
  options = { ...options, WebSocket: options.WebSocket ?? defaultWebSocket() };
  for (const name of ["token", "freshToken", "decide"] as const) options[name] = inCurrentZone(options[name]) as never;
  return await (store ? new StoredSession(store).connect(url, options) : start(url, options));
}

/**
 * Loads what `connect` will need, for a page that connects later than it starts: `const module = load()` first, and then
 * `connect(url, { module })`. The same may serve several. Rejects with `module` or `no-webassembly`.
 */
export function load(module?: ModuleSource): Promise<CompiledModule> {
  prepareWebRtc();
  // Without it a first message takes longer.
  return prepare(module, (code) => warmUp(code, true));
}
