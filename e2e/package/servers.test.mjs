// Server builds run where there is neither node_modules nor hyroute.wasm.
import assert from "node:assert/strict";
import { once } from "node:events";
import { cpSync, readdirSync, renameSync, rmSync, symlinkSync } from "node:fs";
import { createServer } from "node:http";
import { connect as connectTcp } from "node:net";
import { join } from "node:path";
import { after, test } from "node:test";
import { promisify } from "node:util";
import webpack from "webpack";
import { long } from "../../internal/testbed/tier.mjs";
import { browser } from "../../web/test/real/chromium.mjs";
import { freePort, startNode } from "../../web/test/real/message-node.mjs";
import {
  exchanged,
  folder,
  installLocked,
  installTarball,
  recipe,
  root,
  run,
  start,
  tools,
  writeFiles,
} from "./workspace.mjs";

const project = await installTarball("app");
const node = await startNode(await freePort());
after(() => node.stop());

writeFiles(project, {
  "server.js": `import { load } from "hyroute";
    import { exchange } from "./exchange.js";
    const options = { domain: "localhost" };
    exchange(process.argv[2], options)
      .then((result) => load().then(() => result))
      .then(console.log, (error) => console.log(error.code + ": " + error.message));`,
});

/** @type {(name: string, ...flags: string[]) => Promise<string>} */
async function esbuild(name, ...flags) {
  const file = join(folder("bundles"), name);
  await run(project, [
    join(root, "web/node_modules/.bin/esbuild"),
    "server.js",
    "--bundle",
    `--outfile=${file}`,
    ...flags,
  ]);
  return file;
}

/** @type {(file: string, url?: string, env?: object) => Promise<string>} */
const execute = (file, url = node.url, env = {}) => run(folder("bundles"), [process.execPath, file, url], env);

test("esbuild, as one CommonJS file", async () => {
  assert.equal(await execute(await esbuild("one.cjs", "--platform=node", "--minify")), exchanged);
});

test("esbuild, as one ES module, through a proxy", async (t) => {
  const published = await startNode(await freePort(), "localhost", ["--anonymous"]); // it gets a public name
  t.after(published.stop);
  let tunnels = 0;
  const proxy = createServer().listen(0, "127.0.0.1");
  proxy.on("connect", (_, client) => {
    tunnels++;
    const server = connectTcp(published.port, "127.0.0.1", () => client.write("HTTP/1.1 200 OK\r\n\r\n"));
    client.pipe(server).pipe(client);
    for (const socket of [client, server]) socket.on("error", () => socket.destroy());
  });
  await once(proxy, "listening");
  t.after(() => proxy.close());
  const url = `http://127.0.0.1:${proxy.address().port}`;
  const env = { HTTP_PROXY: url, http_proxy: url, NO_PROXY: "", no_proxy: "" };
  const file = await esbuild("one.mjs", "--platform=node", "--format=esm");
  assert.equal(await execute(file, "ws://node.test/ws", env), exchanged);
  assert.ok(tunnels >= 2);
});

test("the script for pages in a CommonJS file says what to do", async () => {
  // `connect` waits until its first attempt is over, so this socket fails at once.
  const socket = `class extends EventTarget {
    timer = setTimeout(() => this.onclose?.({ code: 1006, reason: "" }));
    close() {}
  }`;
  const file = await esbuild("page.cjs", "--format=cjs", `--banner:js=globalThis.WebSocket = ${socket};`);
  assert.match(await execute(file), /^module: .*this script has no URL.*connect\(url, \{ module \}\)/);
});

test("Vite, with the package bundled", long, async () => {
  const config = { ssr: { noExternal: true }, build: { ssr: "server.js", outDir: folder("vite") } };
  writeFiles(project, { "vite.config.js": `export default ${JSON.stringify(config)};` });
  await run(project, [process.execPath, join(tools, "vite8/bin/vite.js"), "build"]);
  writeFiles(folder("vite"), { "package.json": '{ "type": "module" }' });
  assert.equal(await execute(join(folder("vite"), "server.js")), exchanged);
});

test("webpack, without its assets", long, async () => {
  const path = folder("webpack");
  const config = { mode: "production", target: "node", context: project, entry: "./server.js", output: { path } };
  const stats = await promisify(webpack)(config);
  assert.ok(!stats.hasErrors() && !stats.hasWarnings(), String(stats));
  for (const name of readdirSync(path).filter((name) => name.endsWith(".wasm"))) rmSync(join(path, name));
  assert.equal(await execute(join(path, "main.js")), exchanged);
});

const frameworks = {
  Nuxt: {
    files: {
      "nuxt.config.js": "export default {};",
      "app/app.vue": `<script setup>
        import { connect } from "hyroute";
        ${recipe("## Vue", node.url, "alice")}
        </script>
        <template><p v-for="message in messages">got {{ message.value }}</p></template>`,
      "server/api/notify.post.js": recipe("// Nuxt:", node.url),
    },
    build: ["nuxt", "build"],
    output: ".output",
    main: "server/index.mjs",
  },
  SvelteKit: {
    files: {
      "svelte.config.js":
        'import adapter from "@sveltejs/adapter-node"; export default { kit: { adapter: adapter() } };',
      "vite.config.js": 'import { sveltekit } from "@sveltejs/kit/vite"; export default { plugins: [sveltekit()] };',
      "src/app.html": "<!doctype html><head>%sveltekit.head%</head><body><div>%sveltekit.body%</div></body>",
      "src/routes/+page.svelte": `<script>
        import { connect } from "hyroute";
        import { onMount } from "svelte";
        ${recipe("## Svelte", node.url, "bob")}
        </script>
        {#each messages as message}<p>got {message.value}</p>{/each}`,
      "src/routes/api/notify/+server.js": recipe("// SvelteKit:", node.url).replace("alice", "bob"),
    },
    build: ["vite", "build"],
    output: "build",
    main: "index.js",
  },
};

for (const [
  name,
  {
    files,
    build: [program, ...args],
    output,
    main,
  },
] of Object.entries(frameworks)) {
  test(`${name}: a server route of the production build reaches its page`, long, async (t) => {
    const installed = join(root, "e2e/package/servers");
    await installLocked(installed);
    const parent = folder(`${name} source`);
    const source = join(parent, "app");
    symlinkSync(join(installed, "node_modules"), join(parent, "node_modules"));
    cpSync(join(project, "node_modules"), join(source, "node_modules"), { recursive: true });
    writeFiles(source, { ...files, "package.json": '{ "type": "module", "devDependencies": { "hyroute": "*" } }' });
    await run(source, [join(installed, "node_modules/.bin", program), ...args], { NUXT_TELEMETRY_DISABLED: "1" });

    const deployed = folder(`${name} deployed`);
    renameSync(join(source, output), join(deployed, "app"));
    rmSync(parent, { recursive: true });
    writeFiles(deployed, { "package.json": '{ "type": "module" }' });
    const port = await freePort();
    await start(t, deployed, [process.execPath, join("app", main)], { HOST: "127.0.0.1", PORT: port })(/Listening on/);

    const chromium = await browser();
    t.after(() => chromium.close());
    const page = await chromium.newPage();
    page.setDefaultTimeout(90_000);
    const connected = page.waitForEvent("websocket");
    await page.goto(`http://127.0.0.1:${port}/`);
    await connected;
    const response = await fetch(`http://127.0.0.1:${port}/api/notify`, { method: "POST" });
    assert.match(await response.text(), /"delivered"/);
    await page.getByText("got hello").waitFor();
  });
}
