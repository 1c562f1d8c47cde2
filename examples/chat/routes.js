// The routes that stand for your backend: one signs tokens, and one mutes a user.
import { escapePattern } from "hyroute";
import { jwtVerify, SignJWT } from "jose";

/** @typedef {(...args: Parameters<import("node:http").RequestListener>) => Promise<unknown>} Route */

/** @type {(secret: string, nodeUrl: string) => Record<string, Route>} */
export function createRoutes(secret, nodeUrl) {
  const key = Buffer.from(secret);
  const muted = new Set();

  /** @type {(user: string, claims: import("jose").JWTPayload) => Promise<string>} */
  const sign = (user, claims) =>
    new SignJWT(claims)
      .setProtectedHeader({ alg: "HS256" })
      .setSubject(user)
      .setIssuedAt()
      .setExpirationTime("10m")
      .sign(key);

  /** @type {Route} */
  async function token(request, response) {
    // This believes any name. Your backend takes the user from its session, and knows who moderates.
    const name = queryOf(request).get("name");
    if (!name || name.length > 32) return response.writeHead(400).end("the name must have 1 to 32 characters");
    const user = name.toLowerCase();
    const role = user.startsWith("mod") ? "moderator" : "member";
    const writes = !muted.has(user);
    const access = writes ? { send: true, consume: true } : { observe: true };
    const rights = [
      { pattern: "rooms.chat.#", ...access, manage: role === "moderator" },
      { pattern: `rooms.inbox.${escapePattern(user)}`, ...access },
      ...(writes ? [{ pattern: "rooms.inbox.*", append: true }] : []),
    ];
    response.end(await sign(user, { info: { name, role }, rights }));
  }

  /** @type {Route} */
  async function mute(request, response) {
    const login = await jwtVerify(request.headers.authorization?.replace("Bearer ", "") ?? "", key).catch(() => {});
    if (Object(login?.payload.info).role !== "moderator") return response.writeHead(403).end("only moderators mute");
    const user = queryOf(request).get("user");
    if (!user) return response.writeHead(400).end("the user is missing");
    if (queryOf(request).get("muted") === "true") muted.add(user);
    else muted.delete(user);

    // The user's pages now ask for a new token. No user has an ID with a capital letter.
    const backend = await sign("Backend", { rights: [{ pattern: "$users.*", manage: true }] });
    const url = `${nodeUrl}/api/v1/users/${encodeURIComponent(user)}/renew`;
    const answer = await fetch(url, { method: "POST", headers: { Authorization: `Bearer ${backend}` } }).catch(
      () => {},
    );
    if (answer?.ok) response.end();
    else response.writeHead(502).end("The node did not answer. The change applies with the user's next token.");
  }

  return { "/token": token, "/mute": mute };
}

/** @param {import("node:http").IncomingMessage} request */
function queryOf(request) {
  return new URL(request.url ?? "", "http://localhost").searchParams;
}
