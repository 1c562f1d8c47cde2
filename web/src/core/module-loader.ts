import { download } from "../base/download.ts";
import { HyrouteError } from "../base/errors.ts";
import { Door } from "./door.ts";
import { sharesInstances } from "./instance.ts";
import { checkAllowed, compile, isWorkerd, type ModuleSource, Unavailable } from "./module.ts";

// About 8 s, which is within the default `readyTimeout`. A page cannot tell a network failure from a refusal by CORS.
const maxRetries = 5;
// Time for two attempts that the server never answers.
const maxTime = 15_000;

// An instance that waits for its runtime, by its module.
const spare = new WeakMap<WebAssembly.Module, Promise<Door>>();
const preparing = new WeakSet<object>();
// The module beside the script, once it has worked. To compile it again would take half the time of a `connect`.
let defaultModule: WebAssembly.Module | undefined;
// The first attempt at that. Runtimes that start together wait for it, so that they can share an instance too.
let firstAttempt: Promise<void> | undefined;

/** Where hyroute.wasm is by default. Throws `module` in a bundle that is no ES module, and so has no URL. @internal */
export function beside(): URL {
  try {
    return new URL("./hyroute.wasm", import.meta.url);
  } catch (cause) {
    const advice = "Bundle it as an ES module, or give the file with connect(url, { module })";
    throw new HyrouteError("module", `cannot load hyroute.wasm: this script has no URL. ${advice}`, { cause });
  }
}

/** Compiles the module and starts on an instance, for a later `instantiate`. @internal */
export function prepare(
  source: ModuleSource | undefined,
  then: (code: WebAssembly.Module) => void,
): Promise<WebAssembly.Module> {
  const result = fetchModule(source, (late) => !late).then((code) => {
    const prepared = Door.make(code);
    prepared.catch(() => undefined); // connect hears of it
    spare.set(code, prepared);
    then(code);
    return code;
  });
  preparing.add(result);
  return result;
}

/** Whether this is the application's own promise, which it may settle only after `connect`. @internal */
export function isOwnPromise(source: ModuleSource | undefined): boolean {
  return typeof (source as Promise<unknown> | undefined)?.then === "function" && !preparing.has(source as object);
}

/** Makes an instance. A failed download is repeated while `again` says so; `late` is true after 8 s or more. @internal */
export async function instantiate(source: ModuleSource | undefined, again: (late: boolean) => boolean): Promise<Door> {
  const attempt = (): Promise<Door> => makeDoor(source, again);
  if (source || !sharesInstances()) return attempt();
  if (firstAttempt) return firstAttempt.then(attempt);
  const door = attempt();
  firstAttempt = Promise.allSettled([door]).then(() => undefined);
  return door;
}

async function makeDoor(source: ModuleSource | undefined, again: (late: boolean) => boolean): Promise<Door> {
  const code = await fetchModule(source ?? defaultModule, again);
  const prepared = spare.get(code);
  spare.delete(code);
  const door = await (prepared ?? Door.make(code));
  if (!source) defaultModule = code;
  return door;
}

async function fetchModule(
  given: ModuleSource | undefined,
  again: (late: boolean) => boolean,
): Promise<WebAssembly.Module> {
  if (isWorkerd()) checkAllowed(await given);
  const source = given ?? beside();
  const isUrl = typeof source === "string" || source instanceof URL;
  const start = performance.now();
  // To `fetch`, a Content-Security-Policy looks like a network failure. Only this event tells them apart.
  let blocked: string | undefined;
  const onViolation = (event: SecurityPolicyViolationEvent): void => {
    if (blocksModule(event, isUrl ? source : undefined)) blocked = event.blockedURI;
  };
  globalThis.addEventListener?.("securitypolicyviolation", onViolation);
  try {
    return await download(
      () => compile(source),
      (retries, error) =>
        isUrl &&
        !blocked &&
        (error as Error).cause instanceof Unavailable &&
        again(retries >= maxRetries || performance.now() - start > maxTime),
    );
  } catch (error) {
    if (!isUrl) await new Promise((resolve) => setTimeout(resolve)); // the event may follow the failure
    if (!blocked) throw error;
    const text = `cannot load hyroute.wasm: the Content-Security-Policy blocks ${blocked}; allow it in connect-src`;
    throw new HyrouteError("module", text, { cause: (error as Error).cause });
  } finally {
    globalThis.removeEventListener?.("securitypolicyviolation", onViolation);
  }
}

/** The URL is unknown if the application fetches the module itself. */
function blocksModule(event: SecurityPolicyViolationEvent, url: string | URL | undefined): boolean {
  const { disposition, effectiveDirective, blockedURI } = event;
  if (disposition !== "enforce" || effectiveDirective !== "connect-src") return false;
  if (!url) return blockedURI.includes(".wasm");
  // A browser may report only the origin or the scheme.
  return new URL(url, globalThis.document?.baseURI ?? location.href).href.startsWith(blockedURI);
}
