import { type Bytes, fromHex, hex } from "../base/bytes.ts";
import { platformKeys } from "../base/platform-keys.ts";
import type { KeyStorage } from "../transport/encryption/encrypted-relay.ts";
import { prekeyIn } from "../transport/encryption/format.ts";
import { type Decapsulate, decapsulate, withSuite } from "../transport/encryption/hpke.ts";
import type { Peer, PeerTable } from "../transport/encryption/peer-table.ts";
import type { Prekey, Prekeys } from "../transport/encryption/prekeys.ts";

// The keys are part of each commit, so a prekey is replaced before those of departed peers outweigh the others.
const minKeys = 64;
const keysPerPeer = 4;

type SavedPrekey = [signed: string, secret: string, created: number, [name: string, key: string, counter: number][]];

/** The keys in a store (docs/internals/stored-formats.md). */
export interface KeyRecord {
  runtime: string;
  prekeys: SavedPrekey[];
  peers: [url: string, prekey: string][];
}

/** Lets a suspended runtime open its peers' next frames. Send keys are never saved, so no nonce can repeat. */
export class SavedKeys implements KeyStorage {
  readonly #previous: KeyRecord | undefined;
  #live: { runtime: string; prekeys: Prekeys; peers: PeerTable } | undefined;

  constructor(previous: KeyRecord | undefined) {
    this.#previous = previous;
  }

  attach(runtime: string, prekeys: Prekeys, peers: PeerTable): void {
    this.#live = { runtime, prekeys, peers };
    if (this.#previous?.runtime !== runtime) return;
    prekeys.list = this.#previous.prekeys.map(restorePrekey);
    for (const [url, prekey] of this.#previous.peers) peers.get(url).setPrekey(fromHex(prekey));
  }

  isFull(derived: number): boolean {
    return derived >= minKeys && derived >= minKeys + keysPerPeer * this.#presentPeers().length;
  }

  save(): KeyRecord | undefined {
    if (!this.#live) return this.#previous;
    return {
      runtime: this.#live.runtime,
      prekeys: this.#live.prekeys.list.map(savePrekey),
      peers: this.#presentPeers().map(({ url, prekey }) => [url, hex(prekey!)]),
    };
  }

  // Those that have a key here, and are not known to have left.
  #presentPeers(): Peer[] {
    const { prekeys, peers } = this.#live!;
    const urls = prekeys.list.flatMap(({ derived }) => [...derived.keys()].map((name) => name.split(" ")[1]!));
    return [...new Set(urls)].flatMap((url) => peers.find(url) ?? []).filter((peer) => peer.prekey && !peer.gone);
  }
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
