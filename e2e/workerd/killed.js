// The object of kills.test.mjs. Its log is in its storage, so each entry commits together with its sessions.
import { HyrouteObject, routeNodeRequest } from "hyroute/cloudflare";

const patient = { deadline: 3_600_000 };

export class Killed extends HyrouteObject {
  options = { encryption: "require" };
  #sql = this.ctx.storage.sql;
  #run = (this.ctx.storage.kv.get("run") ?? 0) + 1;
  #me;
  #room;

  constructor(ctx, env) {
    super(ctx, env);
    ctx.storage.kv.put("run", this.#run);
    this.#sql.exec("CREATE TABLE IF NOT EXISTS log (entry TEXT)");
    this.#record({ kind: "start", stateBytes: this.#size("state"), hasChanges: this.#size("changes/1") > 0 });
  }

  async onStart(me) {
    this.#me = me;
    for (const kind of ["reset", "gap"]) me.on(kind, ({ peer }) => this.#record({ kind, address: peer }));
    this.#room = await me.join("hall");
    this.#room.on("gap", () => this.#record({ kind: "room gap" }));
    this.#room.on("message", ({ member, value }) => this.#record({ kind: "room", member: member.id, n: value }));
  }

  onMessage(message) {
    const { padding, ...order } = message.value;
    const entry = this.#record({ kind: "handled", ...order });
    if (order.passTo) this.#send(`hyperty://localhost/${order.passTo}`, { entry });
    if (order.isRequest) message.reply({ entry, padding });
    else this.#send(message.from, { entry, padding });
  }

  log() {
    return [...this.#sql.exec("SELECT entry FROM log ORDER BY rowid")].map(({ entry }) => JSON.parse(entry));
  }

  members() {
    return Object.fromEntries(this.#room.others.map(({ id, state }) => [id, state]));
  }

  // The peers notice what is missing, and one that has left may not have confirmed its last message.
  #send(to, value) {
    this.#me.send(to, value, patient).catch(() => undefined);
  }

  #record(fields) {
    const entry = { ...fields, run: this.#run };
    this.#sql.exec("INSERT INTO log VALUES (?)", JSON.stringify(entry));
    return entry;
  }

  #size(key) {
    if (this.#run === 1) return 0;
    return this.#sql.exec("SELECT total(length(value)) AS size FROM _hyroute WHERE key = ?", key).one().size;
  }
}

async function call(request, env) {
  const method = new URL(request.url).pathname.slice(1);
  return Response.json(await env.KILLED.getByName("object-a")[method]());
}

export default { fetch: (request, env) => routeNodeRequest(request, env, env.KILLED) ?? call(request, env) };
