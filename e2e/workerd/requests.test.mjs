// Objects that ask and answer through a queue.
import assert from "node:assert/strict";
import { it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { build, deploy } from "./deployment.mjs";

// The runtime's last timers, and then the platform's 10 s. Any look at the object would keep it awake.
const hibernationTime = 18_000;

it("an object asks and answers through a queue, and hibernates between its requests", async (t) => {
  const site = await deploy(build("e2e/workerd/asker.wrangler.json"));
  t.after(site.stop);
  const ask = async (name) =>
    (await fetch(`${site.workerUrl}/${name}/echo`, { headers: { connection: "close" } })).json();
  assert.equal((await ask("object-replica")).value, "apples");
  const before = await ask("object-caller");
  assert.equal(before.value, "apples");
  await sleep(hibernationTime);
  const after = await ask("object-caller");
  assert.equal(after.value, "apples");
  assert.ok(after.instance > before.instance, "the caller stayed awake");
});
