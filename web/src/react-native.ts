// What "hyroute" is under the `react-native` condition. Hermes has no WebAssembly, and cannot compile the client.
import { HyrouteError } from "./base/errors.ts";

export { escapeName, escapePattern } from "./base/escape.ts";
export { fingerprint } from "./base/fingerprint.ts";
export { PermanentError } from "./base/permanent-error.ts";
export { HyrouteError, unsupported as connect, unsupported as load, unsupported as receiveFile };

export function isSupported(): boolean {
  return false;
}

/** Nothing is ever stored here. */
export async function clearStorage(): Promise<void> {}

/** For hyroute/react, which skips a preloaded entry that it cannot decode. @internal */
export function _decodeCbor(): never {
  throw new HyrouteError("unsupported-payload", "React Native has no TextDecoder, which CBOR needs");
}

async function unsupported(): Promise<never> {
  throw new HyrouteError("no-webassembly", "hyroute needs WebAssembly, and does not run in React Native");
}
