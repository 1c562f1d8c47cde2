// Signs tokens that a node with a given configuration accepts.
import { execFileSync } from "node:child_process";
import { createHmac, randomBytes } from "node:crypto";
import { runInNewContext } from "node:vm";
import { isRecord } from "./options.ts";
import type { Environment, Launch } from "./protocol.ts";
import type { Claims, NodeOptions } from "./types.ts";

type Config = NodeOptions["config"];

/** The settings of `auth.jwt` that a token depends on. Those that are not set are empty. */
export type TokenSettings = Record<"secret" | "algorithm" | "audience" | "issuer", string>;

const lifetimeSeconds = 3600;
const hashes: Record<string, string> = { HS256: "sha256", HS384: "sha384", HS512: "sha512" };

function jwtSection(config: Config): Record<string, unknown> | undefined {
  const auth = isRecord(config) ? config.auth : undefined;
  return isRecord(auth) && isRecord(auth.jwt) ? auth.jwt : undefined;
}

/** Returns a copy of the configuration, in which an `auth.jwt` without a key has a random secret. */
export function withSecret(config: Config): Config {
  if (!isRecord(config)) return config;
  const copy: Config = JSON.parse(JSON.stringify(config));
  const jwt = jwtSection(copy);
  if (jwt && !["secret", "publicKey", "jwks"].some((key) => key in jwt)) jwt.secret = randomBytes(32).toString("hex");
  return copy;
}

export function readTokenSettings({ binary, config, flags, cwd, env }: Launch): TokenSettings {
  const file = config ?? flagValue(flags, "--config") ?? env.HYROUTE_CONFIG;
  if (file && typeof file === "string") {
    // Only the node's own parser reads a file as the node does.
    const options = { cwd, env, encoding: "utf8", stdio: "pipe", windowsHide: true, timeout: 60_000 } as const;
    return JSON.parse(execFileSync(binary, ["token-settings", "--", file], options));
  }
  const { secret, algorithm, audience, issuer } = jwtSection(config) ?? {};
  return {
    secret: readSetting(Array.isArray(secret) ? secret[0] : secret, env),
    algorithm: readSetting(algorithm, env),
    audience: readSetting(audience, env),
    issuer: readSetting(issuer, env),
  };
}

function flagValue(flags: string[], name: string): string | undefined {
  const words = flags.flatMap((flag) => (flag.startsWith(`${name}=`) ? [name, flag.slice(name.length + 1)] : [flag]));
  return words.includes(name) ? words[words.lastIndexOf(name) + 1] : undefined;
}

export function signToken(claims: Claims, { secret, algorithm, audience, issuer }: TokenSettings): string {
  if (!isRecord(claims) || typeof claims.sub !== "string") {
    throw new TypeError('token: the claims must name the user, as in { sub: "alice" }');
  }
  if (!secret) {
    throw new Error(
      "token: the configuration has no auth.jwt.secret; the config object { auth: { jwt: {} } } gets a random one",
    );
  }
  const alg = algorithm || "HS256";
  const hash = hashes[alg];
  if (!hash) throw new Error(`token: a secret cannot sign with ${alg}, only with ${Object.keys(hashes).join(", ")}`);

  const iat = Math.floor(realNow() / 1000);
  const payload = { iat, exp: iat + lifetimeSeconds, aud: audience || undefined, iss: issuer || undefined, ...claims };
  const signed = `${encode({ alg, typ: "JWT" })}.${encode(payload)}`;
  return `${signed}.${createHmac(hash, secret).update(signed).digest("base64url")}`;
}

let realDate: DateConstructor | undefined;

/** Returns the time that the node sees. A test may have mocked `Date`, but not that of a new context. */
function realNow(): number {
  realDate ??= runInNewContext("Date") as DateConstructor;
  return realDate.now();
}

/** Expands the variables in a setting, as the node does. */
function readSetting(value: unknown, env: Environment): string {
  const variable = /\$\$\{|\$\{(\w+)(?::-([^}]*))?\}/g;
  return String(value ?? "").replace(variable, (_, name, fallback = "") => (name ? env[name] || fallback : "${"));
}

function encode(value: object): string {
  return Buffer.from(JSON.stringify(value)).toString("base64url");
}
