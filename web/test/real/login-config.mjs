// A node's configuration with logins, and tokens for it.
import { createHmac, randomUUID } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

const secret = randomUUID();

/**
 * Writes a configuration file that lasts for one test.
 * @param {import("node:test").TestContext} t
 * @param {object} [auth] further keys of the auth section
 */
export function loginConfig(t, auth) {
  const folder = mkdtempSync(join(tmpdir(), "hyroute-config-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const file = join(folder, "node.yaml");
  writeFileSync(file, JSON.stringify({ auth: { jwt: { secret }, ...auth } }));
  return file;
}

/** @param {object} claims @param {number} [seconds] until the token expires */
export function sign(claims, seconds = 3600) {
  const parts = [{ alg: "HS256" }, { ...claims, exp: Math.ceil(Date.now() / 1000) + seconds }];
  const signed = parts.map((part) => Buffer.from(JSON.stringify(part)).toString("base64url")).join(".");
  return `${signed}.${createHmac("sha256", secret).update(signed).digest("base64url")}`;
}
