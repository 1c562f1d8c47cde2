// Rooms on three nodes: which clients follow a room away from the queue owner, and a stored document when that dies.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "hyroute";
import { HyrouteProvider } from "hyroute/yjs";
import * as Y from "yjs";
import { startCluster } from "../../../internal/testbed/launcher.mjs";

const service = "hyperty://localhost/destinations/rooms";
/** @type {import("../../../internal/testbed/launcher.mjs").Cluster} */
let cluster;
/** @type {import("../../../internal/testbed/launcher.mjs").Node[]} The queue owner comes first. */
let members;

/** @param {() => unknown} condition */
async function until(condition) {
  while (!(await condition())) await sleep(20);
}

before(async () => {
  cluster = await startCluster(["--no-web", "--room-grace", "5m"]);
  for (const node of cluster.nodes) await until(async () => (await node.metric("room_partitions")) >= 20);
  const owner = await cluster.owner();
  members = [owner, ...cluster.nodes.filter((node) => node !== owner)];
});
after(() => cluster.close());

/** @param {import("node:test").TestContext} t @param {import("hyroute").ConnectOptions} [options] */
async function client(t, options) {
  const me = await connect(`${members[1].url},${members[2].url}`, { direct: false, ...options });
  t.after(() => me.close());
  return me;
}

/** Whether a room is at the well-known service. @param {import("hyroute").Runtime} me @param {string} room */
const isAtHome = async (me, room) => !(await me.request(service, { do: "locate", room })).value.service;

test("a room returns to the well-known service for pins and policies that may apply to it", async (t) => {
  const deny = (attribute, operator, params) => ({
    message: { rules: [{ decision: false, condition: { attribute, operator, params } }] },
  });
  const id = /^Peers know this node by (\S+)/m.exec((await members[0].prints(/^Peers .*\n/m))[0])[1];
  const plain = await client(t, { policy: deny("source", "equals", "hyperty://localhost/spam"), pins: { bob: id } });
  const choosy = {
    pin: await client(t, { pins: { destinations: id } }),
    name: await client(t, { policy: deny("dst", "equals", `${service}/x`) }),
    pattern: await client(t, { policy: deny("source", "like", "runtime://localhost/*/room-service") }),
  };
  for (const [name, me] of Object.entries(choosy)) {
    const first = await plain.join(name, { directLimit: 0 });
    assert.equal(await isAtHome(plain, name), false, name);
    const heard = new Promise((done) => first.on("message", ({ value }) => done(value)));
    await (await me.join(name, { directLimit: 0 })).broadcast(name);
    assert.equal(await heard, name);
    assert.equal(await isAtHome(plain, name), true, name);
  }
  await plain.join("later");
  await plain.setPolicy(deny("scheme", "equals", "mailto"));
  await until(() => isAtHome(plain, "later").catch(() => false));
});

test("a stored document on another node is saved across a change of the queue owner", async (t) => {
  const errors = [];
  const open = async (name) => {
    const provider = new HyrouteProvider(await client(t), name, new Y.Doc(), { store: true, secret: service });
    provider.on("error", (error) => errors.push(error));
    t.after(() => provider.destroy());
    await provider.whenSynced;
    return provider;
  };
  const count = () => members[1].metric("room_members");
  let [writer, name] = [undefined, "plan"];
  for (const others = await count(); (await count()) === others; writer = await open(name)) name += "-";
  const reader = await open(name);
  const text = (provider) => provider.doc.getText().toString();
  writer.doc.getText().insert(0, "before");
  await writer.whenSaved;

  await cluster.kill(members[0]);
  writer.doc.getText().insert(6, " during");
  assert.equal(writer.saved, false);
  await until(() => text(reader) === "before during");
  await writer.whenSaved;
  await Promise.all([writer.disconnect(), reader.disconnect()]);
  assert.equal(text(await open(name)), "before during");
  assert.deepEqual(errors, []);
});
