// The objects whose storage is recorded. Any release's package can run them.
import { DurableObject, env } from "cloudflare:workers";
import { HyrouteObject, routeNodeRequest } from "hyroute/cloudflare";

const options = { deadline: 600_000 };

/** Fills an empty object's table from the variable RECORDED. @param {DurableObjectState} state */
function restore({ id, storage: { sql } }) {
  const recorded = JSON.parse(env.RECORDED ?? "{}")[id.toString()];
  if (!recorded || sql.exec("SELECT 1 FROM sqlite_master WHERE name = '_hyroute'").toArray().length > 0) return;
  sql.exec(recorded.schema);
  for (const { key, part, hex } of recorded.rows) {
    sql.exec("INSERT INTO _hyroute (key, part, value) VALUES (?, ?, unhex(?))", key, part, hex);
  }
}

class Running extends HyrouteObject {
  #room;

  constructor(state, bindings) {
    restore(state);
    super(state, bindings);
  }

  /** @param {import("hyroute").Runtime} me */
  async onStart(me) {
    const report = ({ value }) => me.queue("seen").send(value);
    if (this.name === "object-removed") await me.topic("other").subscribe(report);
    if (this.name === "object-listening") {
      await me.topic("prices").subscribe(report, { durable: "object" });
      await me.queue("orders").consume(report);
    }
    if (!["object-listening", "object-talking"].includes(this.name)) return;
    this.#room = await me.join("shop", { secret: "a secret that only these tests use" });
    this.#room.on("message", report);
    this.#room.on("gap", () => report({ value: "a gap" }));
  }

  /** @param {import("hyroute").Message} message */
  async onMessage(message) {
    if (message.value === "member") message.reply({ self: this.#room?.self.id, host: this.#room?.host?.id });
    else if (message.value?.say) await this.#room.broadcast(message.value.say);
    else (await this.runtime()).send(message.from, message.value, options).catch(() => undefined); // the peer notices
  }
}

/** Reads an object's storage without a runtime. */
class Inspected extends DurableObject {
  dump() {
    const { sql } = this.ctx.storage;
    return {
      id: this.ctx.id.toString(),
      schema: sql.exec("SELECT sql FROM sqlite_master WHERE name = '_hyroute'").one().sql,
      rows: sql.exec("SELECT key, part, hex(value) AS hex FROM _hyroute ORDER BY key, part").toArray(),
    };
  }

  alarm() {}
}

export const Echo = env.INSPECTING ? Inspected : Running;

export default {
  async fetch(request) {
    if (!env.INSPECTING) return routeNodeRequest(request, env, env.ECHO);
    return Response.json(await env.ECHO.getByName(new URL(request.url).pathname.slice(1)).dump());
  },
};
