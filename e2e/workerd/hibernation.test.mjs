// Objects that subscribe, consume, join and follow a log. IDLE sets the seconds for which the first stays idle.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { isLong } from "../../internal/testbed/tier.mjs";
import { build, deploy } from "./deployment.mjs";
import { kinds, Partner, poll } from "./partner.mjs";

const listener = build("e2e/workerd/listener.wrangler.json");
const idleTime = 1000 * (process.env.IDLE ?? (isLong ? 300 : 5));
// The runtime's last timers, and then the platform's 10 s.
const hibernationTime = 18_000;
const allKinds = [...kinds, "publication"];

async function start(t, options) {
  const site = await deploy(listener, { durable: true, nodeFlags: ["--room-grace", "10s"], ...options });
  t.after(site.stop);
  return site;
}

/** Waits until the worker has written nothing for as long as an object needs to hibernate. */
async function rest(partner) {
  await partner.room.whenComplete();
  let last = await partner.observe();
  for (let since = Date.now(); Date.now() - since < hibernationTime;) {
    await sleep(500);
    const seen = await partner.observe();
    if (seen.rows !== last.rows) since = Date.now();
    last = seen;
  }
  return last;
}

async function deliver(partner, chosen = allKinds) {
  for (const kind of chosen) {
    await partner.send(kind);
    await poll(() => partner.hasLatest(kind));
  }
}

/** For a message that is lost while the object is being dialled. */
function deliverEventually(partner, kind) {
  return poll(async () => {
    await partner.send(kind);
    await sleep(500);
    return partner.hasLatest(kind);
  });
}

const listed = (site) => readFileSync(join(site.folder, "node0/hyroute.objects"), "utf8").trim();

describe("a listening object", { concurrency: true }, () => {
  it("is idle without a wake or a row, and goes on after that, a deploy and a restart of the node", async (t) => {
    const site = await start(t);
    const partner = await Partner.start(site, "object-a");
    await deliver(partner, kinds);
    const before = await rest(partner);
    await sleep(idleTime);
    assert.deepEqual(await partner.observe(), before);
    await deliver(partner);
    assert.equal((await rest(partner)).wakes, before.wakes + 1);

    await site.workerd.kill();
    await site.workerd.start();
    await deliver(partner);
    await rest(partner);

    await site.node.stop();
    await site.node.start();
    await poll(async () => (await partner.observe()).events.some(({ kind }) => kind === "missed"));
    await deliver(partner);
    const { events } = await partner.observe();
    const numbers = (list, wanted) => list.filter(({ kind }) => kind === wanted).map(({ value }) => value);
    for (const kind of kinds) assert.deepEqual(numbers(events, kind), [1, 2, 3, 4], kind);
    await poll(() => partner.echoes.length >= 4);
    assert.deepEqual(numbers(partner.echoes, "room"), [1, 2, 3, 4]);
    assert.deepEqual([numbers(events, "gap"), partner.leaves], [[], 0]);
  });

  it("is woken by each kind of message, however onStart sets it up", async (t) => {
    const site = await start(t);
    const styles = ["slow", "unawaited", "secret"];
    const partners = [];
    for (const [i, kind] of allKinds.entries())
      partners.push(await Partner.start(site, `object-${kind}-${styles[i % 3]}`));
    await rest(partners[0]);
    for (const [i, partner] of partners.entries()) {
      const { wakes } = await partner.observe();
      await deliver(partner, [allKinds[i]]);
      const seen = await partner.observe();
      assert.deepEqual([seen.wakes, seen.events.length, partner.leaves], [wakes + 1, 1, 0], partner.name);
    }
  });

  it("is dialled from the node's list, even through failures of onStart, until it is destroyed", async (t) => {
    const site = await start(t);
    const partner = await Partner.start(site, "object-a");
    await rest(partner);
    await site.workerd.kill(); // first, so that the object cannot notice the node's end
    await site.node.kill();
    await site.workerd.start();
    await partner.observe({ failingStarts: 2 });
    await site.node.start();
    await deliver(partner, ["queue", "durable", "log"]);
    await partner.observe({ destroy: true });
    await poll(() => listed(site) === "");
  });

  it("ends what onStart no longer sets up", async (t) => {
    const site = await start(t);
    const partner = await Partner.start(site, "object-a");
    await rest(partner);
    const { wakes } = await partner.observe({ stopped: true });
    await partner.send("queue");
    await poll(async () => (await partner.observe()).wakes > wakes);
    await poll(() => partner.leaves > 0);
    await poll(() => listed(site) === "");
    assert.equal(partner.leaves, 1);
    const job = await new Promise((resolve) => partner.me.queue("object-a.jobs").consume(resolve));
    assert.equal(job.value, 1);
  });

  it("stays awake for what a handler has set up", async (t) => {
    const partner = await Partner.start(await start(t), "object-late", { greeting: "listen" });
    await rest(partner);
    await deliver(partner);
    assert.equal((await partner.observe()).wakes, 1);
  });

  it("asks a node without storage for a dial after its restart", async (t) => {
    const site = await start(t, { durable: false });
    const partner = await Partner.start(site, "object-a");
    await rest(partner);
    await site.node.stop();
    await site.node.start();
    await deliver(partner, ["queue"]);
    await rest(partner);
    await site.node.kill();
    await site.node.start();
    await deliverEventually(partner, "publication");
  });

  it("is taken over by another node of a cluster", async (t) => {
    const site = await start(t, { nodeCount: 3 });
    const partners = [];
    for (let i = 0; i < 4; i++) partners.push(await Partner.start(site, `object-${i}`));
    await rest(partners[0]);
    await site.workerd.kill();
    await site.nodes[0].kill();
    await site.workerd.start();
    for (const partner of partners) await deliver(partner, ["queue", "log"]);
    for (const partner of partners) await deliverEventually(partner, "room");
  });
});
