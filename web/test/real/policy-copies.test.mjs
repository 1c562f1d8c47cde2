// A policy against a user, where the node makes the copies of that user's messages.
import assert from "node:assert/strict";
import { test } from "node:test";
import { collect, open } from "./clients.mjs";
import { loginConfig, sign } from "./login-config.mjs";
import { freePort, startNode } from "./message-node.mjs";

const rights = [{ pattern: "#", send: true, consume: true, createAddress: true }];

for (const decision of [false, "ask"]) {
  test(`the decision ${decision} covers broadcasts, log entries and publications, and loses no job`, async (t) => {
    const node = await startNode(await freePort(), "localhost", ["--config", loginConfig(t)]);
    const login = (sub, options) => open(t, node.url, { token: sign({ sub, rights }), ...options });
    const rules = [{ decision, condition: { attribute: "user", operator: "equals", params: "mallory" } }];
    const bob = await login("bob", { policy: { message: { rules } }, decide: () => false });
    const senders = [await login("mallory"), await login("ann")];
    t.after(() => node.stop());

    const [broadcasts, publications, jobs] = [collect(), collect(), collect(2)];
    const room = await bob.join("chat", { directLimit: 0 });
    room.on("message", broadcasts.add);
    await bob.topic("news").subscribe(publications.add);
    await bob.queue("jobs").consume(jobs.add);
    for (const sender of senders) {
      const own = await sender.join("chat", { directLimit: 0 });
      await own.broadcast("text");
      await (await own.openLog({ live: true })).append("text");
      await own.leave(); // it waits until the broadcast is delivered
      await sender.topic("news").publish("text");
      await sender.queue("jobs").send("text");
    }

    const entries = [];
    const log = await room.openLog({ live: true });
    for await (const item of log.read({ follow: false })) if (item.type === "entry") entries.push(item);
    const users = async (messages) => (await messages).map(({ user }) => user);
    for (const copies of [broadcasts, publications, entries]) assert.deepEqual(await users(copies), ["ann"]);
    assert.deepEqual(await users(jobs), ["mallory", "ann"]);
  });
}
