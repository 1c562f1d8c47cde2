import { type Bytes, fromHex, hex } from "../base/bytes.ts";
import { platformKeys } from "../base/platform-keys.ts";
import type { KeyStorage } from "../transport/encryption/encrypted-relay.ts";
import { prekeyIn } from "../transport/encryption/format.ts";
import { type Decapsulate, decapsulate, withSuite } from "../transport/encryption/hpke.ts";
import type { Peer, PeerTable } from "../transport/encryption/peer-table.ts";
import type { Prekey, Prekeys } from "../transport/encryption/prekeys.ts";

// The keys are part of each whole state, so a prekey is replaced before those of departed peers outweigh the others.
const minKeys = 64;
const keysPerPeer = 4;

type SavedKey = [name: string, key: string, counter: number];
type SavedPrekey = [signed: string, secret: string, created: number, SavedKey[]];

/** The keys in a store (docs/internals/stored-formats.md). */
export interface KeyRecord {
  runtime: string;
  prekeys: SavedPrekey[];
  peers: [url: string, prekey: string][];
}

/** What has changed while the prekeys stayed. A `key` is empty unless it is new, and a `prekey` if the peer is gone. */
export interface KeyChanges {
  /** In the order of the prekeys. */
  derived: [created: number, SavedKey[]][];
  peers: KeyRecord["peers"];
}

export function joinKeys({ runtime, prekeys, peers }: KeyRecord, changes: KeyChanges[]): KeyRecord {
  const joined = prekeys.map(([signed, secret, created, keys], i): SavedPrekey => {
    const latest = new Map<string, SavedKey>();
    for (const [name, key, counter] of keys.concat(changes.flatMap(({ derived }) => derived[i]![1]))) {
      latest.set(name, [name, key || latest.get(name)![1], counter]);
    }
    return [signed, secret, created, [...latest.values()]];
  });
  const senders = new Set(joined.flatMap(([, , , keys]) => keys.map(([name]) => senderOf(name))));
  const latest = new Map(peers.concat(changes.flatMap((change) => change.peers)));
  return { runtime, prekeys: joined, peers: [...latest].filter(([url, prekey]) => prekey && senders.has(url)) };
}

/** Whether the changes have a receive key of a prekey that was made at one of these times. */
export function holdsKeyOf(changes: KeyChanges | undefined, prekeys: number[]): boolean {
  return !!changes?.derived.some(([created, keys]) => prekeys.includes(created) && keys.some(([, key]) => key));
}

/** Lets a suspended runtime open its peers' next frames. Send keys are never saved, so no nonce can repeat. */
export class SavedKeys implements KeyStorage {
  readonly #previous: KeyRecord | undefined;
  #live: { runtime: string; prekeys: Prekeys; peers: PeerTable } | undefined;
  // The prekeys of the stored state, once this run has stored its own.
  #stored: Prekey[] | undefined;

  constructor(previous: KeyRecord | undefined) {
    this.#previous = previous;
  }

  attach(runtime: string, prekeys: Prekeys, peers: PeerTable): void {
    this.#live = { runtime, prekeys, peers };
    this.#stored = undefined;
    if (this.#previous?.runtime !== runtime) return;
    prekeys.list = this.#previous.prekeys.map(restorePrekey);
    for (const [url, prekey] of this.#previous.peers) peers.get(url).setPrekey(fromHex(prekey));
  }

  isFull(derived: number): boolean {
    return derived >= minKeys && derived >= minKeys + keysPerPeer * this.#presentPeers().length;
  }

  /** A prekey has come or gone, which `changes` cannot express. */
  get wantsAll(): boolean {
    const list = this.#live?.prekeys.list;
    return list?.length !== this.#stored?.length || list?.[0] !== this.#stored?.[0];
  }

  save(): KeyRecord | undefined {
    if (!this.#live) return this.#previous;
    return {
      runtime: this.#live.runtime,
      prekeys: this.#live.prekeys.list.map(savePrekey),
      peers: this.#presentPeers().map((peer) => [peer.url, savePeer(peer)]),
    };
  }

  /** What has changed since `markStored`. */
  changes(): KeyChanges | undefined {
    if (!this.#live) return undefined;
    const { prekeys, peers } = this.#live;
    const urls = new Set(peers.changed);
    const derived = prekeys.list.map((prekey): KeyChanges["derived"][0] => {
      const keys: SavedKey[] = [];
      for (const [name, isNew] of prekeys.changed!) {
        const key = prekey.derived.get(name);
        if (key) keys.push([name, isNew ? hex(key.secret) : "", key.counter]);
        if (isNew) urls.add(senderOf(name));
      }
      return [prekey.created, keys];
    });
    return { derived, peers: [...urls].map((url) => [url, savePeer(peers.find(url))]) };
  }

  markStored(): void {
    if (!this.#live) return;
    const { prekeys, peers } = this.#live;
    this.#stored = prekeys.list;
    prekeys.changed = new Map();
    peers.changed = new Set();
  }

  // Those that have a key here, and are not known to have left.
  #presentPeers(): Peer[] {
    const { prekeys, peers } = this.#live!;
    const urls = prekeys.list.flatMap(({ derived }) => [...derived.keys()].map(senderOf));
    return [...new Set(urls)].flatMap((url) => peers.find(url) ?? []).filter(isPresent);
  }
}

function senderOf(keyName: string): string {
  return keyName.split(" ")[1]!;
}

function isPresent(peer: Peer): boolean {
  return !!peer.prekey && !peer.gone;
}

function savePeer(peer: Peer | undefined): string {
  return peer && isPresent(peer) ? hex(peer.prekey!) : "";
}

function savePrekey({ signed, secret, created, derived }: Prekey): SavedPrekey {
  return [signed, hex(secret!), created, [...derived].map(([name, key]) => [name, hex(key.secret), key.counter])];
}

function restorePrekey([signed, secretText, created, keys]: SavedPrekey): Prekey {
  const key = prekeyIn(signed)!;
  const secret = fromHex(secretText)!;
  const derived = new Map(keys.map(([name, text, counter]) => [name, { secret: fromHex(text)!, counter }]));
  return { key, signed, secret, created, derived, decapsulate: importPair(key, secret) };
}

function importPair(key: Bytes, secret: Bytes): Decapsulate {
  if (platformKeys) return platformKeys.importPair(key, secret);
  return (enc, info) =>
    withSuite(async (suite) => {
      const publicKey = await suite.DeserializePublicKey(key);
      return decapsulate(suite, { publicKey, privateKey: await suite.DeserializePrivateKey(secret) }, enc, info);
    });
}
