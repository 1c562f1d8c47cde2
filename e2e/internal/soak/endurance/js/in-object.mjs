// The long-lived client in a Durable Object.
import { HyrouteObject, routeNodeRequest } from "hyroute/cloudflare";
import { meter, rows } from "../../../../workerd/meter.js";
import { sample, work } from "./meter.mjs";
import { reside } from "./resident.mjs";

work["rows written"] = 0;

export class Resident extends HyrouteObject {
  options = { warning: () => undefined };
  #listener;

  /** @param {DurableObjectState} ctx @param {unknown} env */
  constructor(ctx, env) {
    meter(ctx);
    super(ctx, env);
  }

  /** @param {import("hyroute").Runtime} me */
  async onStart(me) {
    this.#listener = await reside(me, () => this.#measure());
  }

  /** @param {import("hyroute").Message} message */
  onMessage(message) {
    this.#listener(message);
  }

  /** @returns {Promise<import("./meter.mjs").Sample>} */
  async #measure() {
    const { sql } = this.ctx.storage;
    work["rows written"] += rows.splice(0).length;
    const result = await sample();
    result.memory.storage = sql.databaseSize;
    result.entries["stored rows"] = sql.exec("SELECT count(*) AS n FROM _hyroute").one().n;
    return result;
  }
}

export default { fetch: (request, env) => routeNodeRequest(request, env, env.RESIDENT) };
