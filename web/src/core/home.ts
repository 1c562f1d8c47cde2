import { canonical, domainOf } from "../base/address.ts";
import { deferred } from "../base/async.ts";

/** The domain of the runtime's own node. It is a guess if the node was down during `connect`. */
export class Home {
  domain: string;
  confirmed = false;
  readonly #confirmation = deferred();
  readonly #id: string;
  readonly #isOtherDomain: (domain: string) => boolean;
  #wrongGuess: string | undefined;

  /** `isOtherDomain` tells which domains can be routed to without knowing the runtime's own. */
  constructor(domain: string, id: string, isOtherDomain: (domain: string) => boolean) {
    this.domain = domain;
    this.#id = id;
    this.#isOtherDomain = isOtherDomain;
  }

  /** The runtime URL. */
  get url(): string {
    return canonical(`runtime://${this.domain}/${this.#id}`);
  }

  /** Resolves once the domain is certain. */
  get confirmation(): Promise<void> {
    return this.#confirmation.promise;
  }

  confirm(domain: string): void {
    if (domain !== this.domain) this.#wrongGuess = this.domain;
    this.domain = domain;
    this.confirmed = true;
    this.#confirmation.resolve();
  }

  /** Reads an address, or a name in this domain. Throws `bad-address`. */
  resolve(text: string): string {
    // One slash counts, so that a mistyped address is not taken for a name.
    const isName = typeof text === "string" && text !== "" && !text.includes(":/");
    return this.correct(canonical(isName ? `hyperty://${this.domain}/${text}` : text));
  }

  /** Whether an address looks foreign now but may turn out to be in the node's real domain. */
  undecided(address: string): boolean {
    if (this.confirmed) return false;
    const domain = domainOf(address);
    return domain !== this.domain && !this.#isOtherDomain(domain);
  }

  /** Moves an address from a wrongly guessed domain to the real one: the application may have kept it. */
  correct(address: string): string {
    return this.#wrongGuess ? address.replace(`://${this.#wrongGuess}/`, `://${this.domain}/`) : address;
  }
}
