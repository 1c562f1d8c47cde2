// An operator lists and removes listening objects with the command.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { join } from "node:path";
import { describe, it } from "node:test";
import { promisify } from "node:util";
import { build, defaultConfig, deploy, root } from "./deployment.mjs";
import { Partner, poll } from "./partner.mjs";

const listener = build("e2e/workerd/listener.wrangler.json");

async function objects(url, ...args) {
  const { stdout } = await promisify(execFile)(join(root, "bin/hyroute"), ["objects", ...args, "--node", url]);
  return stdout;
}

async function listed(url) {
  const lines = (await objects(url, "list", "--json")).split("\n").filter(Boolean);
  return lines.map((line) => JSON.parse(line));
}

async function awaitOnly(url, name) {
  await poll(async () => JSON.stringify(await listed(url)) === JSON.stringify([{ name, connected: true }]));
}

describe("a removed object", { concurrency: true }, () => {
  it("leaves its place to another, also through a restart", async (t) => {
    const config = (url) => `${defaultConfig(url)}    maxObjects: 1\n`;
    const site = await deploy(listener, { durable: true, nodeFlags: ["--api"], config });
    t.after(site.stop);
    const mistyped = await Partner.start(site, "object-direct", { directLimit: 16 });
    await awaitOnly(site.url, mistyped.name);
    const real = await Partner.start(site, "object-real");

    assert.equal(await objects(site.url, "remove", mistyped.name), `Removed ${mistyped.name}\n`);
    await mistyped.send("room"); // not a message to its name
    await poll(() => mistyped.leaves > 0); // by then its alarm has asked for a dial
    await awaitOnly(site.url, "object-real");
    await site.node.stop();
    await site.node.start();
    await real.send("queue");
    await poll(() => real.hasLatest("queue"));
    await awaitOnly(site.url, "object-real");
    assert.equal(mistyped.object, undefined);
  });

  it("is gone from all nodes of a cluster, until a message starts it anew", async (t) => {
    const site = await deploy(listener, { nodeCount: 3, nodeFlags: ["--api"] });
    t.after(site.stop);
    const partners = [];
    for (let i = 0; i < 4; i++) partners.push(await Partner.start(site, `object-${i}`));
    await poll(async () => (await listed(site.urls[1])).filter(({ connected }) => connected).length === 4);

    await objects(site.urls[2], "remove", ...partners.map(({ name }) => name));
    await poll(() => partners.every(({ leaves }) => leaves > 0));
    assert.deepEqual(await listed(site.urls[0]), []);

    const [partner] = partners;
    await partner.ask("hello");
    await poll(() => partner.object);
    await awaitOnly(site.urls[1], partner.name);
  });
});
