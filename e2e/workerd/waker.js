// The worker of waking.test.mjs. The second word of an object's name chooses what it does.
import { HyrouteObject, request, routeNodeRequest } from "hyroute/cloudflare";
import { meter, rows } from "./meter.js";

// Module state outlives an object, and reading it wakes none.
const seen = { wakes: {}, events: [] };
const memories = [];
WebAssembly.Instance = class extends WebAssembly.Instance {
  constructor(module, imports) {
    super(module, imports);
    memories.push(this.exports.memory);
  }
};
const { now } = Date;
let skipped = 0;
Date.now = () => now() + skipped;

export class Waker extends HyrouteObject {
  #kind = this.name.split("-")[1];
  #settings = {};

  constructor(ctx, env) {
    meter(ctx);
    super(ctx, env);
    seen.wakes[this.name] = (seen.wakes[this.name] ?? 0) + 1;
  }

  async onStart(me) {
    await this[this.#kind]?.(me);
  }

  /** The resources of the guide's object, with handlers that store nothing. */
  async listening(me) {
    const note = ({ value }) => this.#note(value);
    await me.topic(`${this.name}.plain`).subscribe(note);
    await me.topic(`${this.name}.durable`).subscribe(note, { durable: "kept" });
    await me.queue(`${this.name}.jobs`).consume(note);
    (await me.join(this.name)).on("message", note);
  }

  /** It is slow in each start but the first. */
  async slow(me) {
    if (seen.wakes[this.name] > 1) await scheduler.wait(7000);
    await this.listening(me);
  }

  async deaf(me) {
    await me.join(this.name);
  }

  async following(me) {
    const log = await (await me.join(this.name)).openLog();
    const follow = async () => {
      for await (const { type, value } of log.read({ last: 1 })) if (type === "entry") this.#note(value);
    };
    follow().catch(console.error);
  }

  async settings(me) {
    await me.topic(`${this.name}.*`).subscribe(({ from, value }) => {
      this.#settings[from.split(".").pop()] = value;
    });
  }

  async crashing(me) {
    await me.queue(this.name).consume(async ({ value }) => {
      this.#note(value);
      await me.topic("progress").publish(value);
      if (value === "bad") this.ctx.abort("out of memory");
    });
  }

  async resetting(me) {
    await me.topic(this.name).subscribe(async ({ value }) => {
      this.#note(value);
      if (this.name.endsWith("-late")) await me.topic("progress").publish(value);
      if (value === "bad") this.ctx.abort("out of memory");
    });
  }

  async closing(me) {
    const obey = async ({ value }) => {
      this.#note(value);
      if (value === "fail") return scheduler.wait(3000).then(() => Promise.reject(new Error("it fails on purpose")));
      await this.destroy();
      if (value === "close and send") await this.send("hyperty://localhost/client", "closed");
      else await scheduler.wait(1500);
      this.#note("destroyed");
    };
    await me.queue(this.name).consume(obey, { concurrency: 2 });
  }

  async repeating(me) {
    const topic = await this.ctx.storage.get("topic");
    if (topic) await this.#watch(me, topic);
  }

  async forgetting() {
    await this.ctx.storage.get("topic");
  }

  evict() {
    this.ctx.abort("evicted");
  }

  async onMessage(message) {
    const { watch } = message.value;
    if (typeof message.value === "number") this.#note(message.value);
    if (watch) {
      await this.ctx.storage.put("topic", watch);
      await this.#watch(await this.runtime(), watch);
    }
    message.reply(this.#settings);
  }

  #watch(me, topic) {
    return me.topic(topic).subscribe(({ value }) => this.#note(value));
  }

  #note(value) {
    seen.events.push([this.name, value]);
  }
}

async function control({ url }, env) {
  const { pathname, searchParams } = new URL(url);
  if (pathname === "/ask") {
    const limits = { deadline: 120_000, timeout: 120_000 };
    return Response.json((await request(env.HYROUTE_URL, "hyperty://localhost/backend", url, limits)).value);
  }
  const evicted = searchParams.get("evict");
  if (evicted) await Promise.allSettled([env.WAKERS.getByName(evicted).evict()]);
  skipped += Number(searchParams.get("skip"));
  const wasmBytes = memories.reduce((sum, { buffer }) => sum + buffer.byteLength, 0);
  return Response.json({ ...seen, rows, wasmBytes });
}

export default { fetch: (incoming, env) => routeNodeRequest(incoming, env, env.WAKERS) ?? control(incoming, env) };
