// What "hyroute" is under the `react-native` condition. Hermes has no WebAssembly, and cannot compile the client.
import { HyrouteError } from "./base/errors.ts";

export { escapeName, escapePattern } from "./base/escape.ts";
export { fingerprint } from "./base/fingerprint.ts";
export { HyrouteError, unsupported as connect, unsupported as load, unsupported as receiveFile };

export function isSupported(): boolean {
  return false;
}

/** Nothing is ever stored here. */
export async function clearStorage(): Promise<void> {}

async function unsupported(): Promise<never> {
  throw new HyrouteError("no-webassembly", "hyroute needs WebAssembly, and does not run in React Native");
}
