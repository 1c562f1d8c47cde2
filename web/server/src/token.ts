// Signs tokens that a node with a given configuration accepts.
import { createHmac, randomBytes } from "node:crypto";
import { runInNewContext } from "node:vm";
import { isRecord } from "./options.ts";
import type { Environment } from "./protocol.ts";
import type { Claims, NodeOptions } from "./types.ts";

type Config = NodeOptions["config"];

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

export function signToken(claims: Claims, config: Config, env: Environment): string {
  if (!isRecord(claims) || typeof claims.sub !== "string") {
    throw new TypeError('token: the claims must name the user, as in { sub: "alice" }');
  }
  const jwt = jwtSection(config) ?? {};
  const secret = readSetting(Array.isArray(jwt.secret) ? jwt.secret[0] : jwt.secret, env);
  if (!secret) {
    throw new Error(
      "token: startNode needs a config object with auth.jwt.secret; { auth: { jwt: {} } } gets a random one",
    );
  }
  const alg = readSetting(jwt.algorithm, env) ?? "HS256";
  const hash = hashes[alg];
  if (!hash) throw new Error(`token: a secret cannot sign with ${alg}, only with ${Object.keys(hashes).join(", ")}`);

  const iat = Math.floor(realNow() / 1000);
  const aud = readSetting(jwt.audience, env);
  const iss = readSetting(jwt.issuer, env);
  const payload = { iat, exp: iat + lifetimeSeconds, aud, iss, ...claims };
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
function readSetting(value: unknown, env: Environment): string | undefined {
  const variable = /\$\$\{|\$\{(\w+)(?::-([^}]*))?\}/g;
  const text = String(value ?? "").replace(variable, (_, name, fallback = "") => (name ? env[name] || fallback : "${"));
  return text || undefined;
}

function encode(value: object): string {
  return Buffer.from(JSON.stringify(value)).toString("base64url");
}
