// A HyrouteObject under wrappers like those of `vite dev` and Sentry. e2e/package runs the real ones.
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { isLong } from "../../internal/testbed/tier.mjs";
import { build, deploy } from "./deployment.mjs";

const tools = build("e2e/workerd/tools.wrangler.json");
const address = "hyperty://localhost/object-a";
// The node dials ever more slowly while an object's connections last less than 250 ms.
const workingTime = 300;

/** @param {import("node:test").TestContext} t @param {object} vars */
async function start(t, vars) {
  const site = await deploy(tools, { vars });
  t.after(site.stop);
  const me = await site.client();
  const get = async (path) => (await fetch(`${site.workerUrl}/${path}`, { headers: { connection: "close" } })).json();
  const ask = async (value = "count") =>
    (await me.request(address, value, { deadline: 60_000, timeout: 60_000 })).value;
  const sees = (kind, value = null) => site.workerd.prints(new RegExp(`${kind} ${value}\\.`));
  return { me, get, ask, sees };
}

for (const [host, vars] of Object.entries({ "a development server": {}, "a tracer too": { TRACED: "1" } })) {
  describe(`an object under ${host}`, { concurrency: 2 }, () => {
    it("runs RPC methods after onStart, and has its own alarm, sockets and store", async (t) => {
      const { get, sees } = await start(t, vars);
      assert.deepEqual(await get("object-a/status"), { version: 1, members: 1 });
      await get("save?version=2");
      assert.deepEqual(await get("object-a/status"), { version: 2, members: 1 });
      assert.equal(await get("object-a/remind"), 0);
      await sees("alarm");
      assert.match(await get("object-a/openSecondStore"), /another runtime uses it/);
    });

    it("gives the first event after each save to the new code, once, and stays in its room", async (t) => {
      const { me, get, ask, sees } = await start(t, vars);
      await ask();
      const room = await me.join("lobby");
      const left = [];
      room.on("leave", (member) => left.push(member));
      const senders = {
        topic: (value) => me.topic("news").publish(value),
        job: (value) => me.queue("jobs").send(value),
        room: (value) => room.broadcast(value),
      };
      const save = async (version) => {
        await sleep(workingTime);
        await get(`save?version=${version}`);
      };
      const expected = [];
      let version = 1;
      for (let count = 2; count <= (isLong ? 10 : 3); count++) {
        await save(++version);
        assert.deepEqual(await ask(), { version, count });
        for (const [kind, send] of Object.entries(senders)) {
          await save(++version);
          await send(version);
          await sees(kind, version);
          expected.push([kind, version, version]);
        }
      }
      assert.deepEqual(await get("object-a/status"), { version, members: 2 });
      assert.deepEqual(await get("seen"), { seen: expected, instances: version });
      assert.deepEqual(left, []);
    });

    it("lets a running handler finish, and leaves the next message to the new code", async (t) => {
      const { get, ask, sees } = await start(t, vars);
      const slow = ask("slow");
      await sees("slow");
      await get("save?version=2");
      const next = ask();
      await sees("instance", 2);
      await get("release");
      assert.deepEqual(await slow, { version: 1, count: 1 });
      assert.deepEqual(await next, { version: 2, count: 2 });
    });

    it("lets a running job finish, and does not run it again", async (t) => {
      const { me, get, ask, sees } = await start(t, vars);
      await ask();
      await me.queue("jobs").send("long");
      await sees("slow");
      await get("save?version=2");
      const status = get("object-a/status");
      await sees("instance", 2);
      await get("release");
      await status;
      await me.queue("jobs").send("next");
      await sees("job", "next");
      const jobs = (await get("seen")).seen.filter(([kind]) => kind === "job");
      assert.deepEqual(jobs, [
        ["job", "long", 1],
        ["job", "next", 2],
      ]);
    });

    it("replaces an onStart that never returns", async (t) => {
      const { get, ask, sees } = await start(t, vars);
      await get("save?version=2&hangs");
      const waiting = get("object-a/status");
      await sees("hanging");
      await get("save?version=3");
      assert.deepEqual(await ask(), { version: 3, count: 1 });
      assert.match(await waiting, /a new instance of the class has replaced this one/);
    });
  });
}
