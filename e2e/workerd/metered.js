// The objects of bench/edge/peers.mjs. Each answers a request with its content, and stores nothing of its own.
import { HyrouteObject, routeNodeRequest } from "hyroute/cloudflare";
import { meter, rows, written } from "./meter.js";

export class Metered extends HyrouteObject {
  #room;

  constructor(ctx, env) {
    meter(ctx);
    super(ctx, env);
  }

  async onStart(me) {
    if (this.name === "object-room") this.#room = await me.join("hall");
  }

  onMessage(message) {
    message.reply(message.value === "members" ? this.#room.others.length : message.value);
  }
}

const totals = () => Response.json({ rows: rows.length, bytes: written.bytes });

export default { fetch: (request, env) => routeNodeRequest(request, env, env.METERED) ?? totals() };
