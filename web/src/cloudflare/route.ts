import { badOption } from "../base/options.ts";
import { isFromNode, refusal, verifyDial } from "./credential.ts";
import { type ObjectNamespace, setting } from "./platform.ts";

/**
 * Passes a node's connection to the object of that name, and returns undefined for all other requests. No object is
 * created before the node is authenticated. With several classes, pass a function from the name to its namespace. It
 * needs the secret `HYROUTE_SECRET` (docs/cloudflare.md).
 *
 * @example
 * ```ts
 * import { routeNodeRequest } from "hyroute/cloudflare";
 *
 * interface Env {
 *   COUNTERS: Parameters<typeof routeNodeRequest>[2]; // `wrangler types` declares it as a DurableObjectNamespace
 * }
 *
 * export default {
 *   fetch: (request: Request, env: Env) =>
 *     routeNodeRequest(request, env, env.COUNTERS) ?? new Response("Not found", { status: 404 }),
 * };
 * ```
 */
export function routeNodeRequest<Id>(
  request: Request,
  env: object,
  objects: ObjectNamespace<Id> | ((name: string) => ObjectNamespace<Id> | undefined),
): Promise<Response> | undefined {
  const route = async (): Promise<Response> => {
    const { name } = await verifyDial(request, setting(env, "HYROUTE_SECRET"));
    const namespace = typeof objects === "function" && !("idFromName" in objects) ? objects(name) : objects;
    if (!namespace?.idFromName) throw badOption(`the namespace for ${name}`, "a Durable Object binding", namespace);
    const binding = namespace as ObjectNamespace<Id>;
    return binding.get(binding.idFromName(name)).fetch(request);
  };
  return isFromNode(request) ? route().catch(refusal) : undefined;
}
