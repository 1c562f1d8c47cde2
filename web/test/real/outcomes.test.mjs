// With default settings, whatever fails: a message arrives intact, or its sender gets an error, or, in a room or a
// plain topic, its receiver is told. node/internal/tests/outagetest checks the same for Go.
import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, test } from "node:test";
import { setImmediate as tick } from "node:timers/promises";
import { freePort, hyroute, Program } from "../../../internal/testbed/launcher.mjs";
import { startRouter } from "../../../internal/testbed/router.mjs";
import { seeds } from "../../../internal/testbed/tier.mjs";
import { Dice } from "../documents/seeded.mjs";
import { collect, open } from "./clients.mjs";

const rounds = 12;
const payloads = [
  (dice) => `text ${String.fromCodePoint(0x1f600 + dice.below(64))}`,
  (dice) => 2n ** 60n + BigInt(dice.below(1000)),
  (dice) => 2 ** 60 + 1024 * dice.below(1000),
  (dice) => new Uint8Array(dice.below(20_000)).fill(dice.below(256)),
];

// `receive` passes each value to `handle`, and resolves once it listens. `open` resolves with a function that sends.
const ways = {
  message: {
    receive: (me, handle) => me.register("messages", ({ value }) => handle(value)).ready,
    open: (me) => (value) => me.send("hyperty://localhost/messages", value),
  },
  request: {
    receive: (me, handle) =>
      me.register("requests", async (message) => {
        await handle(message.value);
        await message.reply("done");
      }).ready,
    open: (me) => (value) => me.request("hyperty://localhost/requests", value),
  },
  stream: {
    receive: (me, handle) =>
      me.on("stream", async (stream) => {
        await handle(stream.metadata);
        assert.equal(await (await stream.blob()).text(), "content");
      }),
    open: (me) => (metadata) => me.sendStream("hyperty://localhost/receiver", new Blob(["content"]), { metadata }),
  },
  room: {
    async receive(me, handle, tell) {
      const room = await me.join("lobby");
      room.on("message", ({ value }) => handle(value));
      room.on("gap", tell);
      me.on("warning", ({ code }) => code === "listener" && tell());
    },
    async open(me) {
      const room = await me.join("lobby");
      return (value) => room.broadcast(value);
    },
  },
  log: {
    async receive(me, handle) {
      const log = await (await me.join("history")).openLog();
      const follow = async () => {
        // A reader that fails with an entry tries it again by itself.
        for await (const { type, value } of log.read())
          if (type === "entry") await handle(value).catch(() => handle(value));
      };
      follow().catch(() => {}); // an entry that is then missing fails the test
    },
    async open(me) {
      const log = await (await me.join("history")).openLog();
      return (value) => log.append(value);
    },
  },
  topic: {
    receive(me, handle, tell) {
      me.on("warning", ({ code, topic }) => code === "missed" && topic.endsWith("news") && tell());
      return me.topic("news").subscribe(({ value }) => handle(value));
    },
    open: (me) => (value) => me.topic("news").publish(value),
  },
  "durable subscription": {
    receive: (me, handle) => me.topic("orders").subscribe(({ value }) => handle(value), { durable: "audit" }),
    open: (me) => (value) => me.topic("orders").publish(value),
  },
  queue: {
    receive: (me, handle) => me.queue("jobs").consume(({ value }) => handle(value)),
    open: (me) => (value) => me.queue("jobs").send(value),
  },
};

function cut(router) {
  router.up = false;
  router.cut();
  return () => (router.up = true);
}

// Each begins a fault, and returns what ends it.
const faults = {
  "the receiver is offline": ({ routers }) => cut(routers.receiver),
  "the sender is offline": ({ routers }) => cut(routers.sender),
  "the receiver throws once for each message"(world) {
    world.throws = true;
    return () => {};
  },
  async "the receiver is replaced by its next run"(world) {
    await world.receiver.close();
    // Whoever leaves a room or a plain topic is owed nothing.
    for (const way of ["room", "topic"]) world.told[way].add();
    return () => world.startReceiver();
  },
  async "the node is stopped"({ node }) {
    await node.stop();
    return () => node.start();
  },
  async "the node is killed"({ node }) {
    await node.kill();
    return () => node.start();
  },
};

async function startWorld(t) {
  const [cwd, port] = [await mkdtemp(join(tmpdir(), "hyroute-")), await freePort()];
  const node = new Program([hyroute, "serve", "--listen", `127.0.0.1:${port}`], { cwd, ready: /^The Message Node/m });
  await node.start();
  const routers = { sender: await startRouter(t, port), receiver: await startRouter(t, port) };
  const connect = async (name, more) => {
    const runtime = await open(t, routers[name].address, { name, warning() {}, ...more });
    await runtime.ready;
    return runtime;
  };
  const names = Object.keys(ways);
  const messages = new Map();
  const handle = async ({ id, payload }) => {
    const message = messages.get(id);
    if (world.throws && !message.thrown) {
      message.thrown = true;
      throw new Error("the database is down");
    }
    message.arrived.add(payload);
  };
  const world = {
    node,
    routers,
    messages,
    told: Object.fromEntries(names.map((way) => [way, collect()])),
    async startReceiver() {
      world.receiver = await connect("receiver", { seed: new Uint8Array(32).fill(7) });
      await Promise.all(names.map((way) => ways[way].receive(world.receiver, handle, world.told[way].add)));
    },
    async stop() {
      await Promise.all([sender.close(), world.receiver.close()]);
      await node.kill();
      await rm(cwd, { recursive: true });
    },
  };
  await world.startReceiver();
  const sender = await connect("sender");
  world.senders = await Promise.all(names.map(async (way) => [way, await ways[way].open(sender)]));
  return world;
}

/** Sends a message in each way. Each promise resolves with what became of one. */
function sendRound(world, dice) {
  return world.senders.map(async ([way, send]) => {
    const id = `${way} ${world.messages.size}`;
    const message = { payload: dice.pick(payloads)(dice), arrived: collect() };
    if (way === "stream") message.payload = payloads[0](dice); // it travels as metadata, which is small
    world.messages.set(id, message);
    try {
      await send({ id, payload: message.payload });
    } catch (error) {
      assert.equal(error.name, "HyrouteError", error);
      return "failed";
    }
    message.confirmed = true;
    const [payload] = await Promise.race([message.arrived, world.told[way].then(() => [])]);
    message.confirmed = false;
    if (payload === undefined) return "told";
    assert.deepEqual(payload, message.payload, id);
    return "arrived";
  });
}

describe("each way of sending", { concurrency: 3 }, () => {
  for (const seed of seeds(1)) {
    for (const [name, begin] of Object.entries(faults)) {
      test(`loses nothing unnoticed if ${name}, seed ${seed}`, { timeout: 120_000 }, async (t) => {
        const dice = new Dice(`${seed} ${name}`);
        const world = await startWorld(t);
        t.after(() => {
          const lost = [...world.messages].filter(([, { confirmed }]) => confirmed).map(([id]) => id);
          if (lost.length > 0) t.diagnostic(`confirmed, but neither received nor told: ${lost.join(", ")}`);
          return world.stop();
        });
        assert.deepEqual(new Set(await Promise.all(sendRound(world, dice))), new Set(["arrived"]));

        const outcomes = [];
        const [first, last] = [dice.below(rounds / 2), rounds / 2 + dice.below(rounds / 2)];
        let end;
        for (let round = 0; round < rounds; round++) {
          outcomes.push(...sendRound(world, dice));
          for (let ticks = dice.below(20); ticks > 0; ticks--) await tick();
          if (round === first) end = await begin(world);
          if (round === last) await end();
        }
        assert.ok((await Promise.all(outcomes)).includes("arrived"));
      });
    }
  }
});
