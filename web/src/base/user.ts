// Tells the users of a browser or a store apart by their tokens, which works offline too. internal/tokenuser is the
// same in Go. Nothing here verifies a token: the node does that.
import { deferred } from "./async.ts";
import { fromUtf8 } from "./bytes.ts";
import { isObject } from "./json.ts";

type Claims = Record<string, unknown>;

/** The user to whom a runtime belongs, with its key and all that is pending. The first token decides who that is. */
export class User {
  /**
   * Names the user in storage, as the JSON of a claim's name and value. It is empty for an anonymous runtime, and
   * undefined while the user is unknown.
   */
  mark: string | undefined;
  /** Resolves if the runtime has resumed stored state before it had a token, and its first token is another user's. */
  readonly mistaken = deferred();
  #claims: Claims | undefined;
  #save: ((mark: string) => void) | undefined;

  /** `token` is the option of `connect`. */
  constructor(token: unknown) {
    if (typeof token === "function") return;
    this.#claims = claimsOf(token);
    this.mark = this.#claims ? markOf(this.#claims, "sub") : "";
  }

  /** Whether a mark is this user's. */
  is(mark: string): boolean {
    return this.#claims && mark ? matches(this.#claims, mark) : mark === this.mark;
  }

  /** Whether a mark is known to be another user's. What an anonymous runtime has stored passes to any user. */
  excludes(mark: string | undefined): boolean {
    return !!mark && this.mark !== undefined && !this.is(mark);
  }

  /** Takes the mark that is stored with the runtime's state, if there is one. `save` replaces that. */
  resume(stored: string | undefined, save?: (mark: string) => void): void {
    this.#save ??= save;
    if (this.excludes(stored)) this.mistaken.resolve();
    if (stored) this.mark = stored;
    else if (this.mark !== undefined && this.mark !== stored) save?.(this.mark);
  }

  /** Until there is a token, takes a mark that was stored later than the key's. It may name another claim. */
  assume(stored: string | undefined): void {
    if (stored && !this.#claims && this.mark !== "") this.mark = stored;
  }

  /** Takes a token that is about to be used. Throws if it is another user's. */
  check(token: string): void {
    const claims = claimsOf(token);
    if (!claims) return; // it logs in nobody
    if (this.mark && !matches(claims, this.mark)) {
      if (!this.#claims) this.mistaken.resolve();
      throw new Error("its token is for another user than this runtime's; call connect again for that user");
    }
    this.#claims = claims;
    if (!this.mark) this.identifyBy("sub");
  }

  /** Takes the name of the claim in which the node reads the user. */
  identifyBy(claim: string): void {
    const mark = this.#claims && markOf(this.#claims, claim);
    if (!mark || mark === this.mark) return;
    this.#save?.(mark);
    this.mark = mark;
  }
}

/** Undefined for a text that is no JWT. */
export function claimsOf(token: unknown): Claims | undefined {
  try {
    const binary = atob((token as string).split(".")[1]!.replaceAll("-", "+").replaceAll("_", "/"));
    const claims: unknown = JSON.parse(fromUtf8(Uint8Array.from(binary, (c) => c.charCodeAt(0)))!);
    return isObject(claims) ? claims : undefined;
  } catch {
    return undefined;
  }
}

function markOf(claims: Claims, name: string): string {
  return JSON.stringify([name, String(find(claims, name) ?? "")]);
}

function matches(claims: Claims, mark: string): boolean {
  return markOf(claims, JSON.parse(mark)[0]) === mark;
}

// As at the node, a name with dots is first taken whole, and then as a path into nested objects.
function find(claims: unknown, name: string): unknown {
  if (!isObject(claims)) return undefined;
  let value = claims[name];
  for (const { index } of name.matchAll(/\./g)) value ??= find(claims[name.slice(0, index)], name.slice(index + 1));
  return value;
}
