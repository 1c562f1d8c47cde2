import type { Bytes } from "../base/bytes.ts";
import { byDeadline } from "../base/deadline.ts";
import { typeName } from "../base/capture.ts";
import { resolveViteUrl } from "./vite-url.ts";
import { HyrouteError } from "../base/errors.ts";

const maxSilence = 10_000;
const advice = "Put the file beside the script, or give its location with connect(url, { module })";

/** The instances of a global class, if the program's type libraries declare it. */
type Instance<Name extends string> = typeof globalThis extends Record<Name, { prototype: infer T }> ? T : never;

/** A global class as the program's type libraries declare it, or any class if they do not. */
export type GlobalClass<Name extends string> = typeof globalThis extends Record<Name, infer T> ? T : AnyClass;
type AnyClass = new (...parameters: any[]) => unknown;

/** A `WebAssembly.Module`, spelled so that it needs no DOM types. */
export type CompiledModule = typeof globalThis extends { WebAssembly: { Module: { prototype: infer T } } } ? T : object;

/** Where hyroute.wasm comes from: a URL to fetch, a response, its bytes, or a compiled module. */
export type ModuleSource =
  | string | Instance<"URL"> | Instance<"Response"> | ArrayBuffer | ArrayBufferView | CompiledModule
  | Promise<Instance<"Response"> | CompiledModule>;

/** The machine refused to read its input; nothing changed. */
export class Refused extends Error {}

/** The machine broke in the middle of a call and must not be called again. */
export class Trap extends Error {}

/** A download failed for a reason that may pass. */
export class Unavailable extends Error {}

/** Whether this page may run WebAssembly. If not, `connect` rejects with `no-webassembly` or `wasm-unsafe-eval`. */
export function isSupported(): boolean {
  try {
    checkAllowed(undefined);
    return true;
  } catch {
    return false;
  }
}

function checkPresent(): void {
  if (typeof globalThis.WebAssembly?.Module === "function") return;
  throw new HyrouteError("no-webassembly", "hyroute needs WebAssembly, which is missing or turned off here, as in Lockdown Mode");
}

/** Whether this is the runtime of Cloudflare Workers. Its `navigator` depends on the compatibility date. @internal */
export function isWorkerd(): boolean {
  return "WebSocketPair" in globalThis;
}

// Next.js compiles the module of an edge route in another realm, where `instanceof` fails.
function isCompiled(source: unknown): boolean {
  return typeName(source) === "WebAssembly.Module";
}

/** Throws `no-webassembly`, or `wasm-unsafe-eval` if a page's Content-Security-Policy or workerd forbids compiling. */
export function checkAllowed(source: ModuleSource | undefined): void {
  checkPresent();
  if (isCompiled(source)) return;
  try {
    new WebAssembly.Module(Uint8Array.of(0, 0x61, 0x73, 0x6d, 1, 0, 0, 0));
  } catch (cause) {
    const text = isWorkerd()
      ? 'a Cloudflare worker cannot compile WebAssembly: import connect from "hyroute/cloudflare" instead'
      : "the Content-Security-Policy of this page forbids WebAssembly: add 'wasm-unsafe-eval' to its script-src";
    throw new HyrouteError("wasm-unsafe-eval", text, { cause });
  }
}

/** Compiles the module, while it streams in where that is possible. Throws `module` or `no-webassembly`. @internal */
export async function compile(given: ModuleSource): Promise<WebAssembly.Module> {
  checkPresent();
  try {
    const source = await given;
    if (isCompiled(source)) return source as WebAssembly.Module;
    if (typeName(source) === "ArrayBuffer" || ArrayBuffer.isView(source)) return await WebAssembly.compile(source as BufferSource);
    if (typeof source === "string" || source instanceof URL) {
      const url = new URL(source, globalThis.document?.baseURI ?? globalThis.location?.href);
      const file = readFile(url);
      if (file) return await WebAssembly.compile(file);
      return await compileUrl(url);
    }
    return await compileResponse(source as Response);
  } catch (cause) {
    throw new HyrouteError("module", `cannot load hyroute.wasm: ${cause instanceof Error ? cause.message : String(cause)}. ${advice}`, { cause });
  }
}

// A slow download may take any time, but not a silent one.
async function compileUrl(url: URL): Promise<WebAssembly.Module> {
  const download = new AbortController();
  const inTime = <T>(work: Promise<T>): Promise<T> =>
    byDeadline(work, maxSilence, () => new Unavailable(`${url} was silent for ${maxSilence / 1000} s`));
  try {
    const response = await inTime(resolveViteUrl(url).then((found) => fetch(found, { signal: download.signal })));
    // The browser caches compiled code only for the response itself, so the copy is watched.
    const body = response.clone().body?.getReader();
    const compiled = compileResponse(response);
    const watch = async (): Promise<void> => {
      while (body && !(await inTime(body.read())).done);
    };
    return (await Promise.all([compiled, watch()]))[0];
  } catch (cause) {
    download.abort();
    // That is how fetch reports a network failure, also in the middle of the body.
    throw cause instanceof TypeError ? new Unavailable(cause.message, { cause }) : cause;
  }
}

async function compileResponse(response: Response): Promise<WebAssembly.Module> {
  const Failure = response.status >= 500 || response.status === 408 || response.status === 429 ? Unavailable : Error;
  if (!response.ok) throw new Failure(`${response.url || "the server"} answered ${response.status}`);
  const type = response.headers.get("content-type")?.split(";")[0]?.trim();
  // Streaming insists on the type, which a plain file server may not know.
  const bytes = type === "application/wasm" ? undefined : await response.arrayBuffer();
  // Servers of single-page apps answer unknown paths with index.html.
  if (type === "text/html" && !WebAssembly.validate(bytes!)) throw new Error(`${response.url || "the server"} answered with an HTML page`);
  const module = await (bytes ? WebAssembly.compile(bytes) : WebAssembly.compileStreaming(response));
  warnIfUncompressed(response.url);
  return module;
}

let warned = false;

// Vite's dev server never compresses. Another origin hides the sizes unless it sends Timing-Allow-Origin.
function warnIfUncompressed(url: string): void {
  if (warned || globalThis.document?.querySelector('script[src$="/@vite/client"]') !== null) return;
  const [timing] = performance.getEntriesByName(url) as PerformanceResourceTiming[];
  warned = timing?.encodedBodySize! > 2e6;
  if (warned) console.warn(`hyroute: ${url} is not compressed; serve hyroute.wasm.br, which is a fifth of its size`);
}

// Node's fetch does not read files.
function readFile(url: URL): Bytes | undefined {
  if (url.protocol !== "file:") return undefined;
  const node = (globalThis as { process?: { getBuiltinModule?: (name: string) => { readFileSync: (url: URL) => Bytes } } }).process;
  return node?.getBuiltinModule?.("node:fs").readFileSync(url);
}
