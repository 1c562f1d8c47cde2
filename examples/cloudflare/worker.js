import { HyrouteObject, request, routeNodeRequest } from "hyroute/cloudflare";

/** A shared counter. Every name that starts with `counter-` is an object of its own. */
export class Counter extends HyrouteObject {
  /** @param {import("hyroute").Message<{ add: number }>} message */
  async onMessage({ from, value }) {
    if (!Number.isSafeInteger(value?.add)) return;
    const { storage } = this.ctx;
    const count = ((await storage.get("count")) ?? 0) + value.add;
    await storage.put({ count, [`viewer ${from}`]: from });
    // Not awaited, so a page that has left holds nobody up.
    for (const [key, viewer] of await storage.list({ prefix: "viewer " })) {
      this.send(viewer, { count }).catch(() => storage.delete(key));
    }
  }
}

/**
 * Passes `POST /ask/NAME` to the page or program named `service-NAME`. The prefix keeps all other addresses private.
 * @param {Request} incoming
 * @param {{ HYROUTE_URL: string }} env
 */
async function gateway(incoming, env) {
  const name = /^\/ask\/([\w-]+)$/.exec(new URL(incoming.url).pathname)?.[1];
  if (!name || incoming.method !== "POST") return new Response("Try POST /ask/NAME\n", { status: 404 });
  try {
    const { value } = await request(env.HYROUTE_URL, `service-${name}`, await incoming.text(), { deadline: 10_000 });
    return Response.json(value);
  } catch ({ code, message }) {
    return Response.json({ code, message }, { status: code === "not-found" ? 404 : 502 });
  }
}

export default {
  fetch: (incoming, env) => routeNodeRequest(incoming, env, env.COUNTERS) ?? gateway(incoming, env),
};
