// Sockets to a real node that die without a reset, and sockets that are only slow.
import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { startRouter } from "../../../internal/testbed/router.mjs";
import { collect, open, sharedNode } from "./clients.mjs";

const node = sharedNode();

/** A router to the node. `join` connects a runtime through it. */
async function routerToNode(t) {
  const router = await startRouter(t, node.port);
  router.join = async (options) => {
    const runtime = await open(t, `ws://${router.address}/ws`, options);
    await runtime.ready;
    router.statuses = [];
    runtime.on("status", ({ kind, status, reason }) => kind === "node" && router.statuses.push(reason || status));
    return runtime;
  };
  return router;
}

describe("the socket to the node", { concurrency: true, timeout: 60_000 }, () => {
  test("a sender replaces a dead one, says so, and loses nothing", async (t) => {
    const router = await routerToNode(t);
    const [alice, bob] = await Promise.all([router.join(), node.join(t)]);
    const got = collect(3);
    bob.on("message", ({ value }) => got.add(value));
    await alice.send(bob.address, 1);
    router.forget();
    await Promise.all([alice.send(bob.address, 2), alice.send(bob.address, 3)]);
    assert.deepEqual(await got, [1, 2, 3]);
    assert.deepEqual(router.statuses, ["live", "timed-out", "in-progress", "live"]);
  });

  for (const when of ["while it is dead", "after it was replaced"]) {
    test(`a peer that leaves ${when} is reported`, async (t) => {
      const router = await routerToNode(t);
      const [alice, bob, carol] = await Promise.all([router.join(), node.join(t), node.join(t)]);
      for (const peer of [bob, carol]) peer.on("message", () => {});
      await alice.send(bob.address, "hello");
      const presence = collect();
      alice.on("presence", ({ peer, status }) => presence.add([peer, status]));
      router.forget();
      if (when === "while it is dead") await bob.close();
      await alice.send(carol.address, "this finds the socket dead");
      await bob.close();
      assert.deepEqual(await presence, [[bob.url, "disconnected"]]);
    });
  }

  test("a large published message on a slow link is waited for", async (t) => {
    const router = await routerToNode(t);
    const [alice, bob] = await Promise.all([router.join(), node.join(t, { name: "publisher" })]);
    const got = collect();
    const changes = alice.register("comm://localhost/publisher/changes", ({ value }) => got.add(value.length));
    bob.on("message", () => {});
    await changes.ready;
    router.downlink.rate = 100_000;
    await bob.send(changes.address, "x".repeat(500_000));
    await alice.send(bob.address, "its acknowledgement comes behind the large message");
    assert.deepEqual(await got, [500_000]);
    assert.deepEqual(router.statuses, ["live"]);
  });
});
