// Runs the Cloudflare example and the objects of docs/cloudflare.md under `wrangler dev`, from the installed
// package. Only the ports are changed.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { long } from "../../internal/testbed/tier.mjs";
import { freePort } from "../../web/test/real/message-node.mjs";
import { folder, pack, root, run, start } from "./workspace.mjs";
import { offline } from "./wrangler.mjs";

const hyroute = process.env.HYROUTE ?? join(root, "bin/hyroute");
const read = (path) => readFileSync(join(root, path), "utf8");

/** Writes the files into the project, starts its node and its worker, and returns what `client.js` prints. */
async function develop(t, project, files) {
  const [nodePort, workerPort] = [await freePort(), await freePort()];
  const secret = `HYROUTE_SECRET=${randomBytes(32).toString("hex")}`;
  for (const [name, text] of Object.entries({ ...files, ".dev.vars": secret })) {
    writeFileSync(join(project, name), text.replaceAll(":8080", `:${nodePort}`).replaceAll(":8787", `:${workerPort}`));
  }
  const serve = ["serve", "--memory", "--config", "node.yaml", "--listen", `127.0.0.1:${nodePort}`];
  const dev = ["dev", "--local", "--ip=127.0.0.1", `--port=${workerPort}`, "--inspector-port=0"];
  dev.push(`--persist-to=state-${workerPort}`); // or an earlier test's object could wake, and take this one's job
  const node = start(t, project, ["env", secret, hyroute, ...serve]);
  const worker = start(t, project, ["env", ...offline, "node_modules/.bin/wrangler", ...dev]);
  await Promise.all([node(/ws:\/\//), worker(/Ready on/)]);
  return run(project, [process.execPath, "client.js"]);
}

const exampleClient = `
  import { connect } from "hyroute";

  const me = await connect("localhost:8080", { name: "service-a" });
  await me.ready;
  const counted = new Promise((resolve) => {
    me.on("message", (message) => void (message.wantsReply ? message.reply("pong") : resolve(message.value.count)));
  });
  await me.send("hyperty://localhost/counter-main", { add: 2 });
  const response = await fetch("http://localhost:8787/ask/a", { method: "POST", body: "ping" });
  console.log(await counted, await response.json());
  await me.close();`;

const listenerClient = `
  import { connect } from "hyroute";
  const me = await connect("localhost:8080");
  const count = async (kind) => (await me.request("hyperty://localhost/counter-b", kind)).value;
  await count("prices");
  await me.topic("prices").publish(1);
  await me.queue("orders").send(1);
  const room = await me.join("shop");
  await room.broadcast(1);
  await (await room.openLog()).append(1);
  let counts = [0];
  while (counts.includes(0)) counts = await Promise.all(["prices", "orders", "chat", "entries"].map(count));
  console.log(counts.join());
  await me.close();`;

test("wrangler dev", { ...long, timeout: 600_000 }, async (t) => {
  const project = folder("cloudflare");
  writeFileSync(join(project, "package.json"), read("examples/cloudflare/package.json"));
  await run(project, ["npm", "install", "--no-audit", "--no-fund", "--prefer-offline", await pack()]);

  const blocks = [...read("docs/cloudflare.md").matchAll(/^```(?:js|json|yaml)\n(.*?)^```/gms)];
  const names = ["worker.js", "wrangler.json", "node.yaml", "client.js"];
  const manual = Object.fromEntries(names.map((name, i) => [name, blocks[i][1]]));

  await t.test("runs the first object of the manual", async (t) => {
    assert.equal(await develop(t, project, manual), "5");
    assert.equal(await run(project, [process.execPath, "client.js"]), "10");
  });

  await t.test("runs the object that subscribes, consumes, joins and follows", async (t) => {
    const files = { ...manual, "worker.js": blocks[4][1], "client.js": listenerClient };
    assert.equal(await develop(t, project, files), "1,1,1,1");
  });

  await t.test("runs the example", async (t) => {
    const files = ["worker.js", "wrangler.json", "node.yaml"].map((name) => [
      name,
      read(`examples/cloudflare/${name}`),
    ]);
    assert.equal(await develop(t, project, { ...Object.fromEntries(files), "client.js": exampleClient }), "2 pong");
  });
});
