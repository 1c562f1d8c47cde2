// The worker of hibernation.test.mjs and api-model.test.mjs. An object uses a queue, two topics, a room, its log and a
// publish address, which are all named after it. The words of its name choose the options.
import { HyrouteObject, routeNodeRequest } from "hyroute/cloudflare";
import { meter, rows } from "./meter.js";

// Module state outlives an object, and reading it wakes none.
const observed = new Map();

function observe(name) {
  if (!observed.has(name)) observed.set(name, { wakes: 0, events: [], members: [] });
  return observed.get(name);
}

export class Listener extends HyrouteObject {
  #seen = observe(this.name);

  constructor(ctx, env) {
    meter(ctx);
    super(ctx, env);
    this.#seen.wakes++;
  }

  async onStart(me) {
    const { sql } = this.ctx.storage;
    sql.exec("CREATE TABLE IF NOT EXISTS events (event TEXT)");
    this.#seen.events = [...sql.exec("SELECT event FROM events")].map(({ event }) => JSON.parse(event));
    me.on("warning", ({ code, topic }) => code === "missed" && this.#record("missed", topic));
    this.#evictIfAsked();
    if (this.#seen.failingStarts-- > 0) throw new Error("onStart fails on purpose");
    if (this.#has("late") || this.#seen.stopped) return;
    if (this.#has("unawaited")) void this.listen();
    else await this.listen();
  }

  async listen() {
    const { name } = this;
    const me = await this.runtime();
    const concurrency = this.#has("concurrent") ? 4 : 1;
    if (this.#has("slow") && !this.#has("unawaited")) await scheduler.wait(50);
    await me.topic(`${name}.plain`).subscribe(this.#handler("topic"), { concurrency });
    await me.topic(`${name}.durable`).subscribe(this.#handler("durable"), { durable: "kept" });
    await me.queue(`${name}.jobs`).consume(this.#handler("queue"), { concurrency });
    const secret = this.#has("secret") ? `the secret of ${name}` : undefined;
    const room = await me.join(name, { secret, directLimit: this.#has("direct") ? 16 : 0 });
    this.#watch(room);
    void this.#follow(await room.openLog({ live: true }));
    me.register(`comm://localhost/board-${name}/changes`, ({ value }) => this.#record("publication", value));
  }

  async onMessage(message) {
    if (message.value === "listen") await this.listen();
    message.reply("here");
  }

  #watch(room) {
    const handle = this.#handler("room");
    const list = () => {
      this.#seen.members = room.members.map(({ id }) => id);
    };
    list();
    room.on("change", list);
    room.on("gap", () => this.#record("gap"));
    room.on("message", async (message) => {
      await handle(message);
      await (message.broadcast ? room.broadcast(message.value) : room.send(message.member, message.value));
    });
  }

  async #follow(log) {
    const after = this.#seen.events.findLast(({ position }) => position)?.position;
    for await (const { type, value, position } of log.read({ after })) {
      if (type !== "current") this.#record(type === "entry" ? "log" : `log ${type}`, value, { position });
    }
  }

  #handler(kind) {
    return async ({ value, redelivered }) => {
      if (this.#has("slow")) await scheduler.wait(10);
      this.#record(kind, value, { redelivered });
    };
  }

  #record(kind, value, details) {
    const event = { kind, value, ...details };
    this.ctx.storage.sql.exec("INSERT INTO events VALUES (?)", JSON.stringify(event));
    this.#seen.events.push(event);
    this.#evictIfAsked();
  }

  #evictIfAsked() {
    const { evictAfter } = this.#seen;
    if (!evictAfter) return;
    this.#seen.evictAfter = 0;
    setTimeout(() => this.ctx.abort("evicted"), evictAfter);
  }

  #has(word) {
    return this.name.split("-").includes(word);
  }
}

/** A POST to /NAME changes and returns what is observed of an object. */
async function control(request, env) {
  const name = new URL(request.url).pathname.slice(1);
  const { destroy, ...changes } = await request.json();
  if (destroy) await env.LISTENERS.getByName(name).destroy();
  return Response.json({ ...Object.assign(observe(name), changes), rows: rows.length });
}

export default {
  fetch: (request, env) => routeNodeRequest(request, env, env.LISTENERS) ?? control(request, env),
};
