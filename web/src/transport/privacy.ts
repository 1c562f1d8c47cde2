import { domainOf, isKeyAddress, lastSegment, nameOf, readAddress } from "../base/address.ts";
import { readId } from "../base/fingerprint.ts";
import { isObject } from "../base/json.ts";
import { badOption } from "../base/options.ts";

/** When plaintext is allowed (docs/encryption.md). By default that is only with plain JSON clients. */
export type Encryption = "prefer" | "require" | "off";

/** What the options `encryption` and `pins` allow. */
export class Privacy {
  readonly mode: Encryption | undefined;
  // By name or address. A name is in the runtime's own domain, which may be known only later.
  readonly #pins = new Map<string, string>();
  readonly #pinnedIds: Set<string>;
  readonly #host: string;

  /** `host` is that of the node's URL. Throws `bad-option`. */
  constructor(host: string, mode?: Encryption, pins: Readonly<Record<string, string>> = {}) {
    if (![undefined, "prefer", "require", "off"].includes(mode))
      throw badOption("encryption", '"prefer", "require" or "off"', mode);
    // The entries of a Map are no properties, so it would pin nothing.
    if (!isObject(pins) || Symbol.iterator in pins) throw badOption("pins", "an object of fingerprints by name", pins);
    this.mode = mode;
    this.#host = host;
    for (const [name, value] of Object.entries(pins)) {
      const isAddress = name.includes("://");
      const address = readAddress(isAddress ? name : `hyperty://localhost/${name}`);
      if (!address || !/^(?!runtime:)[^/]+\/\/[^/]+\/[^/]+$/.test(address)) {
        throw badOption("a key of pins", "a name, or the address of one without a further path", name);
      }
      const id = readId(value);
      if (!id) throw badOption(`the pin of ${name}`, "a fingerprint, runtime ID or runtime URL", value);
      this.#pins.set(isAddress ? address : lastSegment(address), id);
    }
    if (mode === "off" && this.#pins.size > 0) {
      console.warn('hyroute: with encryption "off", the node can still read and forge the messages of pinned names');
    }
    this.#pinnedIds = new Set(mode === "off" ? [] : this.#pins.values());
  }

  /** Whether frames to and from a runtime must be encrypted. */
  isStrict(peer: string): boolean {
    return (
      !this.mode || this.mode === "require" || (this.#pinnedIds.size > 0 && this.#pinnedIds.has(lastSegment(peer)))
    );
  }

  /** Whether a runtime may own an address. `self` is this runtime's URL. */
  allowsOwner(address: string, owner: string, self: string): boolean {
    return this.#pinsOf(address, self).every((id) => id === lastSegment(owner));
  }

  isPinned(address: string, self: string): boolean {
    return this.#pinsOf(address, self).length > 0;
  }

  /** Whether plain JSON, which the node can read and forge, may go to an address or come from it. */
  allowsPlainJson(address: string, self: string): boolean {
    if (this.mode === "require") return false;
    return !this.isPinned(address, self) && !this.#pinnedIds.has(address.split("/")[3]!);
  }

  /**
   * Whether a message for a session may leave as plain JSON, because the node says that its receiver has no sessions.
   * The node says who owns a name, but it has no such say in an address that is derived from a key.
   */
  allowsFallback(address: string): boolean {
    return !(isKeyAddress(address) && this.isStrict(nameOf(address)));
  }

  #pinsOf(address: string, self: string): string[] {
    if (this.#pins.size === 0) return [];
    const entity = address.split("/", 4).join("/");
    const domain = domainOf(entity);
    // The node states its own domain, and must not escape a pin by stating a parent of it.
    const own = domain === domainOf(self) || `.${this.#host}`.endsWith(`.${domain}`);
    const keys = own && entity.startsWith("hyperty:") ? [entity, lastSegment(entity)] : [entity];
    return keys.flatMap((key) => this.#pins.get(key) ?? []);
  }
}
