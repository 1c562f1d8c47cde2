import { domainOf } from "../base/address.ts";
import { HyrouteError, messageOf, type Warning } from "../base/errors.ts";
import { type Claim, fingerprint } from "../base/identity.ts";
import type { KeyPair, Scheme } from "../base/keys.ts";
import { makeKey, webCrypto } from "../base/scheme.ts";
import { KeyLease } from "../base/key-lease.ts";
import { inContentScript, sharedWithSite } from "./content-script.ts";
import { Database } from "./database.ts";
import { takeSlot, type Slot } from "./key-slots.ts";

/** A key pair with its id, and the scheme that it is of. */
interface Key {
  readonly scheme: Scheme;
  readonly pair: KeyPair;
}

/**
 * Takes a key of this origin that nobody uses: two tabs must never open the same runtime. Each key has a number and is used under a
 * Web Lock of that number; a tab that is loaded again finds the one it had. Where keys can not be kept, or tabs can not be told
 * apart, the key lives as long as the page. `lost` is called if another page takes the key away.
 */
export async function claimKey(warn: (warning: Warning) => void, lost: () => void): Promise<Claim> {
  const notKept = (code: Warning["code"], why: string, cause?: unknown): void =>
    warn({ code, text: `${why}: this page gets a new address and a new session on each load`, cause });
  const temporary = async (): Promise<Claim> => ({ ...(await keyOf()), lease: new KeyLease(), stable: false });

  if (inContentScript) {
    notKept("key-not-kept", sharedWithSite);
    return temporary();
  }
  const locks = globalThis.navigator?.locks;
  const hasDatabase = "indexedDB" in globalThis;
  if (!locks || !hasDatabase) {
    // isSecureContext is undefined outside browsers, where nobody expects a stored key.
    if (globalThis.isSecureContext === false) notKept("insecure-origin", "WebCrypto and Web Locks need HTTPS");
    else if (hasDatabase) notKept("no-web-locks", "this browser has no Web Locks");
    else if (globalThis.isSecureContext) notKept("key-not-kept", "IndexedDB is unavailable or blocked");
    return temporary();
  }
  const taking = takeSlot(locks, lost);
  // The database opens while the lock is awaited: each takes a new page many milliseconds.
  const loading = withDatabase(async (database) => loadKey(database, (await taking).slot));
  loading.catch(() => undefined); // reported below
  let taken: Slot;
  try {
    taken = await taking;
  } catch (cause) {
    notKept("no-web-locks", "the browser denied access to Web Locks", cause);
    return temporary();
  }
  const { lease } = taken;
  try {
    return { ...(await loading), lease, stable: true };
  } catch (cause) {
    lease.release();
    if (cause instanceof HyrouteError) throw cause;
    notKept("key-not-kept", `the key could not be read from or written to IndexedDB (${messageOf(cause)})`, cause);
    return temporary();
  }
}

/** Reads the key of a slot whose lock this page holds, or makes and stores one. */
async function loadKey(database: Database, slot: number): Promise<Key> {
  const [kept] = await database.read(["keys"], (keys) => [keys.get(slot)]);
  const key = await keyOf(kept as KeyPair | undefined);
  // Awaited, or a page that reloads right after its first connect would lose the address it has just given out.
  if (!kept) await database.write("keys", (keys) => keys.add(key.pair, slot));
  return key;
}

// A stored seed stays in use when the browser gains Ed25519, so that the address does not change.
async function keyOf(kept?: KeyPair): Promise<Key> {
  const seed = kept?.secret instanceof Uint8Array ? kept.secret : undefined;
  const { scheme, pair } = kept && !seed ? { scheme: webCrypto, pair: kept } : await makeKey(seed);
  return { scheme, pair: pair.id ? pair : { ...pair, id: await fingerprint(scheme, pair.public) } };
}

/**
 * The domain that a node says it is of, if that can be believed; it is remembered. Throws `other-domain`.
 *
 * A node is handed a proof that opens this runtime at its domain. One that claims to be of another domain could pass it on there.
 */
export function believe(domain: string, url: URL, wanted: string | undefined): string {
  if (wanted === undefined ? !belongs(domain, url) : domain !== wanted) {
    const text = wanted === undefined
      ? `the node at ${url.href} serves the domain ${domain}, which does not match its host name: if that is expected, pass { domain: ${JSON.stringify(domain)} }`
      : `the node at ${url.href} serves the domain ${domain}, not ${wanted}`;
    throw new HyrouteError("other-domain", text);
  }
  withDatabase((database) => database.write("domains", (domains) => domains.put(domain, url.href))).catch(() => undefined);
  return domain;
}

function belongs(domain: string, url: URL): boolean {
  const host = domainOf(`domain://${url.hostname}`);
  if (domain === url.host || domain === url.hostname || url.hostname.endsWith(`.${domain}`)) return true;
  return host === "localhost" || host.endsWith(".localhost") || /^[\d.]+$|^\[/.test(host);
}

/** The domain that the node at `url` was last seen to be of. */
export async function recallDomain(url: string): Promise<string | undefined> {
  const found = withDatabase((database) => database.read(["domains"], (domains) => [domains.get(url)]));
  return (await found.catch(() => []))[0] as string | undefined;
}

/** Removes all keys. The database stays, because it also has the domains. */
export function removeKeys(): Promise<void> {
  return withDatabase((database) => database.write("keys", (keys) => keys.clear(), "strict"));
}

function withDatabase<T>(task: (database: Database) => Promise<T>): Promise<T> {
  return Database.use("hyroute", ["keys", "domains"], task);
}
