import { startTimer, type Timer, waitAtMost } from "../base/async.ts";
import { HyrouteError, messageOf, type Warning } from "../base/errors.ts";
import { answerCode, answerText, type Json, readUser } from "../base/json.ts";
import { claimsOf, User } from "../base/user.ts";

const minRefreshDelay = 250;
const maxRetryDelay = 30_000;
const renewalLimit = 10_000;
const firstTokenLimit = 5000;
// As in an HTTP header, and within the node's limit. A node without logins takes any word.
const tokenSyntax = /^[\w.~+/=-]{1,16384}$/;
const notJwt = "its result is no JWT, and may be an error page";

/** A login token, or a function that returns a current one. */
export type Token = string | (() => string | Promise<string>);

/** Like `Token`. `fresh` is true if the node has just forbidden something, so a cached token will not do. */
export type TokenSource = string | ((fresh?: true) => string | Promise<string>);

/** Combines the options `token` and `freshToken`. They get no argument, since they may have optional parameters. */
export function tokenSource(token: Token | undefined, freshToken?: Exclude<Token, string>): TokenSource | undefined {
  return typeof token === "function" ? (fresh) => ((fresh && freshToken) || token)() : token;
}

/** Undefined if the node has accepted a token. */
type Outcome = HyrouteError | undefined;

/** The login at one node: supplies a token for each connection, and replaces it before it expires. */
export class Login {
  /** The user that the node verified. */
  user: string | undefined;
  /** The claim `info` of the token in force. */
  info: unknown;
  /** The user whose tokens alone are used. */
  readonly owner: User;
  readonly #token: TokenSource | undefined;
  readonly #warn: (warning: Warning) => void;
  #timer: Timer | undefined;
  // The token that `identify` has asked for, until the first connection attempt takes it or ends.
  #first: Promise<string | undefined> | undefined;
  #expires = 0;
  #submit: ((token: string) => void) | undefined;
  #warnedIgnored = false;
  // For each token that the node has yet to answer, in their order.
  readonly #waiting: ((outcome: Outcome) => void)[] = [];
  #latest: Promise<Outcome> | undefined;
  // These number the calls of the token function, so that a slow one cannot replace a newer token.
  #asked = 0;
  #submitted = 0;

  constructor(token: TokenSource | undefined, warn: (warning: Warning) => void, owner = new User(token)) {
    this.owner = owner;
    this.#token = token;
    this.#warn = warn;
  }

  /** Whether a refused login is worth another attempt. */
  get renewable(): boolean {
    return typeof this.#token === "function";
  }

  /** Resolves when the owner is known, or when the token function has failed or is slow. */
  async identify(): Promise<User> {
    if (this.owner.mark === undefined) {
      this.#first ??= this.token();
      await waitAtMost(firstTokenLimit, this.#first);
    }
    return this.owner;
  }

  /** Rejects with `unauthorized`. */
  async token(...fresh: [true?]): Promise<string | undefined> {
    const [source, first] = [this.#token, this.#first];
    this.#first = undefined;
    if (first) return first;
    if (typeof source !== "function") return source?.trim();
    try {
      const token = await source(...fresh);
      if (typeof token !== "string" || !token.trim())
        throw new TypeError(`expected a non-empty string, got ${typeof token}`);
      if (!tokenSyntax.test(token.trim())) throw new TypeError(notJwt);
      this.owner.check(token);
      return token.trim();
    } catch (cause) {
      throw noToken(cause);
    }
  }

  /** The error for a refused login. A text that is no JWT says nothing about the user, but that the function failed. */
  explain(refusal: HyrouteError, token: string | undefined): HyrouteError {
    const failed = refusal.code === "unauthorized" && this.renewable && !claimsOf(token);
    return failed ? noToken(new TypeError(notJwt)) : refusal;
  }

  /** Gives the node a fresh token, which may carry a newly granted permission. */
  async renew(): Promise<Outcome> {
    let outcome: Outcome = new HyrouteError("no-answer", "the token function or the node took over 10 s");
    const answered = this.#refresh(true).then((result) => (outcome = result));
    await waitAtMost(renewalLimit, answered);
    return outcome;
  }

  /** The node accepted a connection. `submit` sends a new token on it. */
  opened(answer: Json, submit: (token: string) => void): void {
    this.#submit = submit;
    this.answered(answer);
    if (!this.#token || this.user || this.#warnedIgnored) return;
    this.#warnedIgnored = true;
    this.#warn({ code: "token", text: "the node ignored the token, so this runtime is anonymous" });
  }

  /** Takes the node's answer to a token. */
  answered(answer: Json): void {
    const settle = this.#waiting.shift();
    if (answerCode(answer) !== 200) {
      const text = `the node refused the new token: ${answerText(answer)}`;
      this.#warn({ code: "token", text });
      settle?.(new HyrouteError("unauthorized", text));
      return;
    }
    settle?.(undefined);
    const { user, info, userClaim = "sub", tokenExpires } = answer.body ?? {};
    this.owner.identifyBy(String(userClaim));
    this.user = readUser(user);
    this.info = info;
    clearTimeout(this.#timer);
    if (!this.renewable || typeof tokenExpires !== "number") return;
    this.#expires = Date.now() + tokenExpires;
    this.#refreshIn((tokenExpires * 2) / 3);
  }

  /** The connection ended. */
  closed(): void {
    this.#submit = this.#first = undefined;
    for (const settle of this.#waiting.splice(0)) settle(notConnected());
    clearTimeout(this.#timer);
  }

  // The retry is scheduled first and cancelled by success, which also covers a token function that hangs.
  #refreshIn(delay: number): void {
    this.#timer = startTimer(Math.max(minRefreshDelay, delay), () => {
      this.#refreshIn(Math.min(maxRetryDelay, (this.#expires - Date.now()) / 2));
      void this.#refresh();
    });
  }

  /** Resolves when the node has answered, or cannot. */
  async #refresh(...fresh: [true?]): Promise<Outcome> {
    const call = ++this.#asked;
    try {
      const token = await this.token(...fresh);
      if (!token || !this.#submit) return notConnected();
      if (call < this.#submitted) return this.#latest;
      this.#submitted = call;
      this.#latest = new Promise((resolve) => this.#waiting.push(resolve));
      this.#submit(token);
      return this.#latest;
    } catch (cause) {
      this.#warn({ code: "token", text: messageOf(cause), cause });
      return cause as HyrouteError;
    }
  }
}

function notConnected(): HyrouteError {
  return new HyrouteError("no-message-node", "the node is away; the next connection gets a new token");
}

function noToken(cause: unknown): HyrouteError {
  const text = `the token function failed: ${messageOf(cause)}`;
  return new HyrouteError("unauthorized", text, { cause, reason: "no-token" });
}
