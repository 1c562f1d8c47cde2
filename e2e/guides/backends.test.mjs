// A backend hears of each order by a webhook, and of each member by a durable subscription to events.
import assert from "node:assert/strict";
import { createHmac, randomBytes } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:http";
import { createInterface } from "node:readline";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { Arrivals } from "./arrivals.mjs";
import { putToWork } from "./story.mjs";

const page = "docs/backends.md";

/** Receives webhooks, verifies them as Standard Webhooks says, and adds each order's item to `arrivals`. */
async function startHook(t, key, arrivals) {
  const server = createServer(async (request, response) => {
    const body = await text(request).catch(() => "");
    const { "webhook-id": id, "webhook-timestamp": time, "webhook-signature": signatures } = request.headers;
    const signature = createHmac("sha256", key).update(`${id}.${time}.${body}`).digest("base64");
    const genuine = signatures.split(" ").includes(`v1,${signature}`);
    if (genuine) {
      const { type, data } = JSON.parse(body);
      arrivals.add(`${type} ${data.destination} ${data.value.item}`);
    }
    response.writeHead(genuine ? 204 : 401).end();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  return `http://127.0.0.1:${server.address().port}/hook`;
}

test(page, (t) =>
  putToWork(t, async (stage) => {
    const arrivals = new Arrivals();
    const key = randomBytes(32);
    const hook = await startHook(t, key, arrivals);
    const webhooks = stage.block(page, "yaml", "webhooks:").replace("https://example.org/hook", hook);
    stage.write("node.yaml", stage.block(page, "yaml", "events:") + webhooks);
    const secret = { WEBHOOK_SECRET: `whsec_${key.toString("base64")}` };
    await stage.startNode(["--config", "node.yaml", "--data", "data"], secret);
    stage.write("events.mjs", stage.block(page, "js", "// events.mjs"));
    const seed = { BACKEND_SEED: randomBytes(32).toString("hex") };
    const idsOf = new Map();

    function onLine(line) {
      if (!line.startsWith("{")) return;
      const { id, type, data } = JSON.parse(line);
      const event = `${type} ${data.room}`;
      idsOf.set(event, (idsOf.get(event) ?? new Set()).add(id));
      arrivals.add(event);
    }

    async function start() {
      const run = await stage.start([process.execPath, "events.mjs"], seed);
      createInterface(run.child.stdout).on("line", onLine);
      return run;
    }

    async function prepare({ me, index }) {
      let count = 0;
      return async () => {
        count++;
        const item = `shop.${index}.${count}`;
        const [room] = await Promise.all([me.join(item), me.queue("orders").send({ item })]);
        const expected = [`message queue:///orders ${item}`, `room.occupied ${item}`, `member.joined ${item}`];
        await Promise.all(expected.map((key) => arrivals.of(key)));
        await room.leave();
      };
    }

    async function check() {
      const renamed = [...idsOf].filter(([event, ids]) => event.startsWith("member.joined") && ids.size > 1);
      assert.deepEqual(renamed, [], "a repeated event keeps its id");
      await arrivals.of("member.left shop.0.1");
      await arrivals.of("room.vacated shop.0.1");
    }

    return { pause: 6000, start, serving: /^subscribed$/m, prepare, check };
  }),
);
