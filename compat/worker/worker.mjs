import { DurableObject, env } from "cloudflare:workers";
import { HyrouteObject, routeNodeRequest } from "hyroute/cloudflare";
import { echo } from "./echo.mjs";

class Running extends HyrouteObject {
  /** @param {import("hyroute").Message} message */
  async onMessage(message) {
    echo(await this.runtime(), message);
  }

  async address() {
    return (await this.runtime()).address;
  }
}

/** Reads the object's storage without a runtime. */
class Inspected extends DurableObject {
  records() {
    // The record `object` notes each dial of the node, before any state is read.
    const query = "SELECT key, part, hex(value) AS hex FROM _hyroute WHERE key != 'object' ORDER BY key, part";
    return JSON.stringify(this.ctx.storage.sql.exec(query).toArray());
  }

  alarm() {
    throw new Error("the alarm is left to the runtime");
  }
}

export const Echo = env.INSPECTING ? Inspected : Running;

/** The path names a method of the object. */
async function call(request) {
  const method = new URL(request.url).pathname.slice(1);
  return new Response(await env.ECHO.getByName("object-a")[method]().catch(String));
}

export default { fetch: (request) => routeNodeRequest(request, env, env.ECHO) ?? call(request) };
