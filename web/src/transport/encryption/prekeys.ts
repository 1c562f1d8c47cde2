import { isPromise } from "../../base/async.ts";
import { type Bytes, hex } from "../../base/bytes.ts";
import type { Identity } from "../../base/identity.ts";
import { type Cipher, createCipher } from "./cipher.ts";
import { type Encrypted, idOf, infoOf, readIntroduction, signPrekey, verifyIntroduction } from "./format.ts";
import { type Decapsulate, generatePair } from "./hpke.ts";

const lifetime = 3_600_000;
// So that a check each minute deletes a key within two hours.
const maxAge = 2 * lifetime - 120_000;

/** The key of the frames from one peer. */
interface ReceiveKey {
  readonly secret: Bytes;
  /** Made on first use, because a Durable Object reads all its keys each time it wakes. */
  cipher?: Cipher | undefined;
  /** The highest counter so far; 0 until a frame has proved the key. */
  counter: number;
}

export interface Prekey {
  readonly key: Bytes;
  readonly signed: string;
  readonly secret: Bytes | undefined;
  readonly created: number;
  readonly decapsulate: Decapsulate;
  /** By "ID peer". They go only with their prekey, so that a replayed introduction never resets a counter. */
  readonly derived: Map<string, ReceiveKey>;
}

/** A frame whose tag is valid. */
export interface Opened {
  readonly plaintext: Bytes;
  readonly name: string;
  readonly key: ReceiveKey;
  readonly prekey: Prekey;
}

/** A runtime's current and previous prekey at one node, and the keys that peers have derived from them. */
export class Prekeys {
  /** The current one first. */
  list: Prekey[] = [];
  /** If set, collects the names of the receive keys that `accept` changes, each with whether it is new. */
  changed: Map<string, boolean> | undefined;
  readonly #runtime: string;
  readonly #identity: Identity;
  readonly #extractable: boolean;
  // The frames of a burst share one derivation.
  readonly #deriving = new Map<string, Promise<ReceiveKey | undefined>>();

  /** Only prekeys that are `extractable` can be saved. */
  constructor(runtime: string, identity: Identity, extractable: boolean) {
    this.#runtime = runtime;
    this.#identity = identity;
    this.#extractable = extractable;
  }

  get current(): Prekey | undefined {
    return this.list[0];
  }

  /** How many keys were derived from the current prekey, or from both on average, since the previous one gains too. */
  get derived(): number {
    const [current = 0, previous = 0] = this.list.map(({ derived }) => derived.size);
    return Math.max(current, (current + previous) / 2);
  }

  /** The current prekey is missing or too old. A clock that was set back must not extend its life. */
  get expired(): boolean {
    return Math.abs(Date.now() - (this.list[0]?.created ?? -Infinity)) >= lifetime;
  }

  /** Makes a new prekey, and deletes the previous one with its keys. */
  async rotate(): Promise<void> {
    const { key, secret, decapsulate } = await generatePair(this.#extractable);
    const signed = await signPrekey(this.#identity, this.#runtime, key);
    const prekey = { key, secret, decapsulate, signed, created: Date.now(), derived: new Map() };
    this.list = [prekey, ...this.list.slice(0, 1)];
  }

  /** Deletes the previous prekey by its age. After system sleep, the next rotation would be too late. */
  deleteOld(): void {
    this.list = this.list.filter(({ created }, i) => i === 0 || Math.abs(Date.now() - created) < maxAge);
  }

  /** Frees the cipher of a peer that has left. Its key and counter must stay as long as their prekey. */
  releaseCipher(peer: string, keyId: number): void {
    for (const { derived } of this.list) {
      const key = derived.get(`${keyId} ${peer}`);
      if (key) key.cipher = undefined;
    }
  }

  /** Decrypts a frame; undefined if that is not possible. Nothing changes until `accept`. */
  open(peer: string, head: Bytes, frame: Encrypted): Opened | undefined | Promise<Opened | undefined> {
    const name = `${frame.keyId} ${peer}`;
    const { introduction } = frame;
    const prekey =
      this.list.find(({ derived }) => derived.has(name)) ??
      (introduction && this.list.find(({ key }) => idOf(key) === idOf(introduction)));
    if (!prekey) return undefined;
    const decrypt = (key: ReceiveKey, cipher: Cipher): Opened | undefined | Promise<Opened | undefined> => {
      const finish = (plaintext: Bytes | undefined) => plaintext && { plaintext, name, key, prekey };
      const result = cipher.open(frame.nonce, head, frame.sealed);
      return isPromise(result) ? result.then(finish) : finish(result);
    };
    const known = prekey.derived.get(name);
    if (known?.cipher) return decrypt(known, known.cipher);
    const prepare = async (): Promise<Opened | undefined> => {
      const key = known ?? (await this.#derive(peer, prekey, frame));
      if (!key) return undefined;
      key.cipher ??= await createCipher(key.secret);
      return decrypt(key, key.cipher);
    };
    return prepare().catch(() => undefined);
  }

  /** Records the counter of an opened frame, in the order of arrival. */
  accept({ name, key, prekey }: Opened, counter: number): "replayed" | "new-key" | "known-key" {
    const known = prekey.derived.get(name);
    if (counter <= (known?.counter ?? 0)) return "replayed";
    (known ?? key).counter = counter;
    this.changed?.set(name, !known || !!this.changed.get(name));
    if (known) return "known-key";
    prekey.derived.set(name, key);
    return "new-key";
  }

  #derive(peer: string, prekey: Prekey, { introduction, keyId }: Encrypted): Promise<ReceiveKey | undefined> {
    const { enc } = readIntroduction(introduction!);
    const name = `${keyId} ${peer} ${hex(introduction!)}`;
    const derive = async (): Promise<ReceiveKey | undefined> => {
      if (idOf(enc) !== keyId) return undefined;
      const info = infoOf(peer, this.#runtime, prekey.key);
      const [signed, secret] = await Promise.all([
        verifyIntroduction(this.#identity, peer, info, introduction!),
        prekey.decapsulate(enc, info),
      ]);
      return signed ? { secret, cipher: await createCipher(secret), counter: 0 } : undefined;
    };
    const deriving = this.#deriving.get(name) ?? derive().finally(() => this.#deriving.delete(name));
    this.#deriving.set(name, deriving);
    return deriving;
  }
}
