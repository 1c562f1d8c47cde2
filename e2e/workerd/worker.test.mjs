// A plain worker, without Durable Objects.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { examples } from "../../web/test/real/doc-examples.mjs";
import { bundle } from "./bundle.mjs";
import { deploy } from "./deployment.mjs";

const example = examples("module.md", "js", 8080).find((code) => code.startsWith("// worker.js"));
const files = {
  "example.js": example.replace('"localhost:8080"', "globalThis.nodeUrl"),
  "main.js": `
    import * as main from "hyroute";
    import { connect } from "hyroute/cloudflare";
    import example from "./example.js";

    const explain = (error) => new Response(error.message);
    const routes = {
      "/example": example.fetch,
      "/connect": () => main.connect(nodeUrl).catch(explain),
      "/load": () => main.load().catch(explain),
      async "/upload"(request) {
        const me = await connect(nodeUrl);
        return Response.json(await me.sendStream("hyperty://localhost/echo", request.body).finally(() => me.close()));
      },
    };
    export default {
      fetch(request, env) {
        globalThis.nodeUrl = env.HYROUTE_URL;
        return routes[new URL(request.url).pathname](request);
      },
    };`,
  "wrangler.json": JSON.stringify({
    name: "worker",
    main: "main.js",
    compatibility_date: "2026-11-17",
    durable_objects: { bindings: [] },
    migrations: [],
  }),
};

const folder = mkdtempSync(join(tmpdir(), "hyroute-worker-"));
after(() => rmSync(folder, { recursive: true }));
mkdirSync(join(folder, "source"));
for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, "source", name), text);
const site = await deploy(bundle(join(folder, "source/wrangler.json"), folder));
after(site.stop);
const echo = await site.client({ name: "echo" });

/** @type {(path: string, options?: RequestInit) => Promise<string>} */
const call = async (path, options) => (await fetch(site.workerUrl + path, options)).text();

test("the worker of docs/module.md gets its answer", async () => {
  echo.on("message", (message) => message.reply(message.value));
  assert.equal(await call("/example"), "hello from a worker");
});

test("the package's main entry names the one for workers", async () => {
  assert.match(await call("/connect"), /"hyroute\/cloudflare"/);
  assert.match(await call("/load"), /"hyroute\/cloudflare"/);
});

test("a request's body arrives whole as a stream", async () => {
  const body = randomBytes(1_000_001);
  const received = new Promise((resolve) => echo.on("stream", (stream) => resolve(stream.blob())));
  assert.deepEqual(JSON.parse(await call("/upload", { method: "POST", body })), { bytes: body.length });
  assert.ok(body.equals(Buffer.from(await (await received).arrayBuffer())));
});
