// Signs login tokens, in Node.js and in a page.
export const tokenSecret = "a secret that only the endurance test uses";

export const rights = ["work.#", "rooms.open.#"].map((pattern) => ({
  pattern,
  send: true,
  consume: true,
  createAddress: true,
}));

const encoder = new TextEncoder();

/** Returns a token that differs from all earlier ones. @param {string} user @returns {Promise<string>} */
export async function mint(user) {
  const exp = Math.ceil(Date.now() / 1000) + 3600;
  const claims = { sub: user, exp, jti: crypto.randomUUID(), names: ["*"], rights };
  const text = [{ alg: "HS256" }, claims].map((part) => base64url(JSON.stringify(part))).join(".");
  const algorithm = { name: "HMAC", hash: "SHA-256" };
  const key = await crypto.subtle.importKey("raw", encoder.encode(tokenSecret), algorithm, false, ["sign"]);
  const signature = new Uint8Array(await crypto.subtle.sign("HMAC", key, encoder.encode(text)));
  return `${text}.${base64url(String.fromCharCode(...signature))}`;
}

/** @param {string} bytes @returns {string} */
function base64url(bytes) {
  return btoa(bytes).replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");
}
