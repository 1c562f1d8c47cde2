// The worker of tools.test.mjs. It hosts its class as a development server does, and traces it as an error tracker
// does if the variable TRACED is set. /save loads the class anew, and /NAME/METHOD calls a method over RPC.
import { DurableObject } from "cloudflare:workers";
import { durableObjectStore, HyrouteObject, routeNodeRequest } from "hyroute/cloudflare";

// What the handlers saw, as [kind, value, version]. Module state outlives an object, and reading it wakes none.
const seen = [];
let released = false;
let instances = 0;

function see(kind, value, version) {
  seen.push([kind, value, version]);
  console.log(`${kind} ${value}.`);
}

class Base extends HyrouteObject {
  double(number) {
    return 2 * number;
  }

  half(number) {
    return number / 2;
  }

  status() {
    return { version: this.version ?? null, members: this.room?.members.length ?? null };
  }
}

function load(version, hangs = false) {
  return class extends Base {
    constructor(ctx, env) {
      super(ctx, env);
      this.half = Object.getPrototypeOf(this).half.bind(this);
      console.log(`instance ${++instances}.`);
    }

    async onStart(me) {
      const note = (kind) => (message) => see(kind, message.value, version);
      if (hangs) await new Promise(() => see("hanging", null, version));
      await me.topic("news").subscribe(note("topic"));
      await me.queue("jobs").consume(async (job) => {
        if (job.value === "long") await this.#untilReleased();
        see("job", job.value, version);
      });
      this.room = await me.join("lobby");
      this.room.on("message", note("room"));
      if (this.double(1) + super.double(1) + this.half(2) !== 5) throw new Error("a call of its own method has waited");
      this.version = version;
    }

    async onMessage(message) {
      if (message.value === "slow") await this.#untilReleased();
      const count = ((await this.ctx.storage.get("count")) ?? 0) + 1;
      await this.ctx.storage.put("count", count);
      message.reply({ version, count });
    }

    async #untilReleased() {
      see("slow", null, version);
      while (!released) await scheduler.wait(10);
    }

    async remind() {
      await this.ctx.storage.setAlarm(Date.now() + 50);
      return this.ctx.getWebSockets().length;
    }

    onAlarm() {
      see("alarm", null, version);
    }

    openSecondStore() {
      durableObjectStore(this.ctx.storage).open();
    }
  };
}

let Current = load(1);

/** Each read gives a new function or proxy, and each call is made on the real object. */
function traced(target) {
  return new Proxy(target, {
    get(_, key) {
      const value = target[key];
      if (key === "sql" || key === "kv") return traced(value);
      return typeof value === "function" ? value.bind(target) : value;
    },
  });
}

function tracedState(ctx) {
  const methods = Object.getOwnPropertyNames(Object.getPrototypeOf(ctx))
    .filter((key) => key !== "constructor" && typeof ctx[key] === "function")
    .map((key) => [key, { value: ctx[key].bind(ctx), writable: true }]);
  return Object.create(ctx, { ...Object.fromEntries(methods), storage: { value: traced(ctx.storage) } });
}

/** Wraps the methods on the prototype once more for each instance, as a tracer may. */
function traceMethods(prototype) {
  const { double } = prototype;
  prototype.double = function (number) {
    return double.call(this, number);
  };
}

export class Hosted extends DurableObject {
  #instance;

  async #current() {
    if (this.#instance instanceof Current) return this.#instance;
    this.#instance = new Current(this.env.TRACED ? tracedState(this.ctx) : this.ctx, this.env);
    await this.ctx.blockConcurrencyWhile(async () => {});
    if (this.env.TRACED) traceMethods(Current.prototype);
    return this.#instance;
  }

  async call(method) {
    const instance = await this.#current();
    return Reflect.get(Current.prototype, method, instance).call(instance);
  }

  static {
    for (const key of ["fetch", "alarm", "webSocketMessage", "webSocketClose", "webSocketError"]) {
      Hosted.prototype[key] = async function (...parameters) {
        return (await this.#current())[key](...parameters);
      };
    }
  }
}

async function handle(request, env) {
  const { pathname, searchParams } = new URL(request.url);
  const [, name, method] = pathname.split("/");
  if (method) return env.OBJECTS.getByName(name).call(method);
  if (name === "save") Current = load(Number(searchParams.get("version")), searchParams.has("hangs"));
  if (name === "release") released = true;
  return { seen, instances };
}

export default {
  fetch: (request, env) =>
    routeNodeRequest(request, env, env.OBJECTS) ??
    handle(request, env).then(
      (result) => Response.json(result ?? null),
      (error) => Response.json(String(error)),
    ),
};
