// The worker of requests.test.mjs. Its object asks through a queue, and with the name object-replica it answers.
import { HyrouteObject, routeNodeRequest } from "hyroute/cloudflare";

// Module state outlives a hibernating object.
let instances = 0;

export class Asker extends HyrouteObject {
  #instance = ++instances;

  async onStart(me) {
    if (this.name === "object-replica") await me.queue("echo").consume((message) => message.reply(message.value));
  }

  async ask(queue) {
    const me = await this.runtime();
    const { value } = await me.queue(queue).request("apples");
    return { value, instance: this.#instance };
  }
}

async function call(request, env) {
  const [, name, queue] = new URL(request.url).pathname.split("/");
  return Response.json(await env.ASKER.getByName(name).ask(queue).catch(String));
}

export default { fetch: (request, env) => routeNodeRequest(request, env, env.ASKER) ?? call(request, env) };
