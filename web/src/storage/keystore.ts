import { domainOf } from "../base/address.ts";
import { HyrouteError, messageOf, type Warning } from "../base/errors.ts";
import { type Claim, fingerprint } from "../base/identity.ts";
import type { KeyPair, Scheme } from "../base/keys.ts";
import { makeKey, webCrypto } from "../base/scheme.ts";
import { KeyLease } from "../base/key-lease.ts";
import type { User } from "../base/user.ts";
import { inContentScript, sharedWithSite } from "./content-script.ts";
import { Database } from "./database.ts";
import { type Choice, takeSlot } from "./key-slots.ts";

/** A key pair with its id, and the scheme that it is of. */
interface Key {
  readonly scheme: Scheme;
  readonly pair: KeyPair;
}

/** Whose the key of a slot is. Keys without this record are nobody's yet. stored(0.9.0) */
interface Holder {
  readonly slot: number;
  /** Undefined if the page that made the key never had a token. Only its tab can use that key again. */
  readonly mark: string | undefined;
}

/**
 * Takes a key of this origin and this user that nobody uses: two tabs must never open the same runtime. Each key has a
 * number and is used under a Web Lock of that number; a tab that is loaded again finds the one it had. Where keys
 * cannot be kept, or tabs cannot be told apart, the key lives as long as the page. `lost` is called if another page
 * takes the key away.
 */
export async function claimKey(
  warn: (warning: Warning) => void,
  lost: () => void,
  identify: () => Promise<User>,
  keep: boolean,
): Promise<Claim> {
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
  let lease: KeyLease | undefined;
  let locking = false;
  // The token, the database and the browser's first call for a lock each take many milliseconds, so they overlap.
  const identified = identify();
  locks.query().catch(() => undefined);
  try {
    return await withDatabase(async (database) => {
      const user = await identified;
      if (user.mark === undefined && !keep) return temporary();
      for (;;) {
        const holders = await readHolders(database);
        locking = true;
        const taken = await takeSlot(locks, lost, choiceOf(holders, user, keep));
        locking = false;
        lease = taken.lease;
        const key = await loadKey(database, taken.slot, user, holders.get(taken.slot));
        if (key) return { ...key, lease, stable: true };
        lease.release();
      }
    });
  } catch (cause) {
    lease?.release();
    if (cause instanceof HyrouteError) throw cause;
    if (locking) notKept("no-web-locks", "the browser denied access to Web Locks", cause);
    else notKept("key-not-kept", `the key could not be read from or written to IndexedDB (${messageOf(cause)})`, cause);
    return temporary();
  }
}

const holderKey = (slot: number): string => `user ${slot}`;

async function readHolders(database: Database): Promise<Map<number, Holder>> {
  // Strings sort behind the numbers under which the keys are.
  const [holders] = await database.read(["keys"], (keys) => [keys.getAll(IDBKeyRange.lowerBound(""))]);
  return new Map((holders as Holder[]).map((holder) => [holder.slot, holder]));
}

// A tab that is loaded again while it gets no token goes on as its last user. See `User.mistaken`.
function choiceOf(holders: Map<number, Holder>, user: User, keep: boolean): Choice {
  const isOwn = (mark: string | undefined): boolean => mark !== undefined && user.is(mark);
  return {
    resumes(slot) {
      const mark = holders.get(slot)?.mark;
      return mark === undefined || (user.mark === undefined ? mark !== "" : isOwn(mark));
    },
    own: [...holders.values()].flatMap(({ slot, mark }) => (isOwn(mark) ? [slot] : [])).sort((a, b) => a - b),
    isFree: (slot) => !holders.has(slot),
    keep,
  };
}

/**
 * Reads the key of a slot whose lock this page holds, or makes and stores one. Undefined if another tab has given the
 * slot to another user since `expected` was read.
 */
async function loadKey(database: Database, slot: number, user: User, expected?: Holder): Promise<Key | undefined> {
  const records = await database.read(["keys"], (keys) => [keys.get(slot), keys.get(holderKey(slot))]);
  const [kept, holder] = records as [KeyPair?, Holder?];
  if (holder && (!expected || holder.mark !== expected.mark)) return undefined;
  const key = await keyOf(kept);
  const mark = holder?.mark ?? user.mark;
  const store = (keys: IDBObjectStore, mark: string | undefined): unknown =>
    keys.put({ slot, mark } satisfies Holder, holderKey(slot));
  // Awaited, or a page that reloads right after its first connect would lose the address it has just given out.
  if (!kept || !holder || mark !== holder.mark) {
    await database.write("keys", (keys) => {
      if (!kept) keys.add(key.pair, slot);
      store(keys, mark);
    });
  }
  user.resume(mark, (next) => {
    withDatabase((later) => later.write("keys", (keys) => store(keys, next))).catch(() => undefined);
  });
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
