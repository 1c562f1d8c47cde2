// The signed Authorization header between a node and a worker (docs/internals/worker-protocol.md).
import { type Bytes, base64url, fromBase64url, utf8 } from "../base/bytes.ts";
import { HyrouteError, messageOf } from "../base/errors.ts";

const scheme = "Hyroute ";
/** In seconds. */
export const maxClockSkew = 300;

type Purpose = "dial" | "accept" | "wake";

export interface Credential {
  domain: string;
  name: string;
  /** Seconds since 1970. */
  time: string;
  nonce: string;
}

export function isFromNode(request: Request): boolean {
  return request.headers.get("Authorization")?.startsWith(scheme) ?? false;
}

/** Returns the credential of a node's dial. Rejects with `unauthorized`. */
export async function verifyDial(request: Request, secret: string): Promise<Credential> {
  const fields = new URLSearchParams(request.headers.get("Authorization")?.slice(scheme.length));
  const { domain = "", name = "", time = "", nonce = "", signature } = Object.fromEntries(fields);
  const credential = { domain, name, time, nonce };
  const mac = fromBase64url(signature, 32);
  if (!mac || !(await crypto.subtle.verify("HMAC", await importKey(secret), mac, signedText("dial", credential)))) {
    throw new HyrouteError("unauthorized", "HYROUTE_SECRET differs from the secret in the node's configuration");
  }
  if (!(Math.abs(Date.now() / 1000 - Number(time)) <= maxClockSkew)) {
    throw new HyrouteError("unauthorized", "the node's clock is over 5 minutes off");
  }
  return credential;
}

export async function sign(purpose: Purpose, credential: Credential, secret: string): Promise<string> {
  const mac = await crypto.subtle.sign("HMAC", await importKey(secret), signedText(purpose, credential));
  return base64url(new Uint8Array(mac));
}

/** The header with which an object asks to be dialled. */
export async function wakeHeader(name: string, secret: string): Promise<string> {
  const credential = { domain: "", name, time: String(Math.floor(Date.now() / 1000)), nonce: crypto.randomUUID() };
  return scheme + new URLSearchParams({ ...credential, signature: await sign("wake", credential, secret) });
}

/** The answer to a dial that failed. The node logs its text. */
export function refusal(cause: unknown): Response {
  const status = cause instanceof HyrouteError && cause.code === "unauthorized" ? 403 : 500;
  return new Response(`hyroute: ${messageOf(cause)}`, { status });
}

function importKey(secret: string): Promise<CryptoKey> {
  return crypto.subtle.importKey("raw", utf8(secret), { name: "HMAC", hash: "SHA-256" }, false, ["sign", "verify"]);
}

function signedText(purpose: Purpose, { domain, name, time, nonce }: Credential): Bytes {
  return utf8(`hyroute ${purpose}\n${domain}\n${name}\n${time}\n${nonce}`);
}
