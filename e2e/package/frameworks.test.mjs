// docs/frameworks.md, with the tarball: Vue, Angular, workers, an extension and test runners.
import assert from "node:assert/strict";
import { cpSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { extname, join } from "node:path";
import { after, describe, test } from "node:test";
import { long } from "../../internal/testbed/tier.mjs";
import { browser, browserWithExtension } from "../../web/test/real/chromium.mjs";
import { collect, open } from "../../web/test/real/clients.mjs";
import { freePort, startNode } from "../../web/test/real/message-node.mjs";
import { esbuild, site } from "./site.mjs";
import {
  folder,
  installLocked,
  installTarball,
  recipe,
  root,
  run,
  start,
  workspace,
  writeFiles,
} from "./workspace.mjs";

const source = join(root, "e2e/package/frameworks");
const manual = readFileSync(join(root, "docs/frameworks.md"), "utf8");
const types = { ".html": "text/html", ".js": "text/javascript", ".wasm": "application/wasm" };

describe("frameworks", { ...long, concurrency: 2, timeout: 600_000 }, async () => {
  // The frameworks are installed once, and found in the parent of each project.
  const [withTarball] = await Promise.all([installTarball("installed"), installLocked(source)]);
  symlinkSync(join(source, "node_modules"), join(workspace, "node_modules"));

  // A direct connection must not depend on multicast DNS.
  const chromium = await browser(["--disable-features=WebRtcHideLocalIpsWithMdns"]);
  const node = await startNode(await freePort());
  after(() => Promise.all([chromium.close(), node.stop()]));

  /** Makes a project of a folder here, with hyroute installed. */
  function project(name, template = name) {
    const path = folder(name);
    cpSync(join(source, template), path, { recursive: true });
    cpSync(join(withTarball, "node_modules"), join(path, "node_modules"), { recursive: true });
    writeFileSync(join(path, "package.json"), JSON.stringify({ private: true, type: "module" }));
    return path;
  }

  const tool = (name) => join(source, "node_modules/.bin", name);

  /** Serves a folder from the disk, so that a deployment can remove its files. */
  async function deploy(t, directory) {
    const server = createServer((request, response) => {
      const { pathname } = new URL(request.url, "http://localhost");
      try {
        const body = readFileSync(join(directory, pathname));
        response.writeHead(200, { "content-type": types[extname(pathname)], "cache-control": "no-store" }).end(body);
      } catch {
        response.writeHead(404).end();
      }
    });
    await new Promise((resolve) => server.listen(0, "127.0.0.1", resolve));
    t.after(() => server.close().closeAllConnections());
    return `http://localhost:${server.address().port}/index.html?node=${node.url}`;
  }

  async function visit(t, url) {
    const page = await chromium.newPage();
    const faults = [];
    page.on("pageerror", (error) => faults.push(String(error)));
    t.after(() => page.close().then(() => assert.deepEqual(faults, [])));
    page.setDefaultTimeout(90_000);
    await page.goto(url);
    return Object.assign(page, {
      line: (text) => page.getByText(text, { exact: true }).first(),
      shows: (text) => page.line(text).waitFor(),
      press: (name) => page.getByRole("button", { name }).click(),
    });
  }

  test("a Vue page and an Angular page talk, go direct, and outlast a deployment", async (t) => {
    const projects = [project("vue"), project("angular")];
    const [asset] = /\{ "glob".*\}/.exec(manual);
    assert.ok(readFileSync(join(projects[1], "angular.json"), "utf8").includes(asset));
    await Promise.all([run(projects[0], [tool("vite"), "build"]), run(projects[1], [tool("ng"), "build"])]);
    const folders = [join(projects[0], "dist"), join(projects[1], "dist/app/browser")];
    const [vue, angular] = await Promise.all(folders.map(async (path) => visit(t, await deploy(t, path))));
    const directions = [
      [vue, angular, "from vue"],
      [angular, vue, "from angular"],
    ];
    await Promise.all([vue.shows("ready"), angular.shows("ready")]);

    for (const [from, to, text] of directions) {
      const received = to.getByText(text);
      for (let sent = 0; !(await to.line(`direct: ${text}`).isVisible()); sent++) {
        await from.press("Send");
        await received.nth(sent).waitFor();
      }
      await from.setInputFiles("input", { name: "notes.txt", mimeType: "text/plain", buffer: Buffer.from(text) });
    }
    await angular.shows("notes.txt: from vue");
    await vue.press("notes.txt");
    await Promise.all([vue.shows("file: from angular"), angular.shows("direct: opened")]);

    for (const path of folders) rmSync(path, { recursive: true });
    for (const page of [vue, angular]) {
      assert.equal((await fetch(page.url())).status, 404);
      await page.press("Join");
      await page.shows("joined");
    }
    for (const [from, to, text] of directions) {
      await from.press("Share");
      for (const kind of ["room", "stream", "queue"]) await to.shows(`${kind}: ${text}`);
    }
  });

  test("a worker, a shared worker, a service worker and an extension each get a reply", async (t) => {
    const path = project("workers");
    const kinds = ["worker", "shared", "service", "extension"];
    const tester = await open(t, node.url, { name: "tester" });
    const reports = collect(kinds.length);
    tester.on("message", (message) => (message.wantsReply ? message.reply("a reply") : reports.add(message.value)));
    await tester.ready;
    for (const kind of kinds) {
      cpSync(join(path, "worker.js"), join(path, `${kind}-main.js`));
      await esbuild(path, `${kind}-main.js`, [`--define:NODE_URL="${node.url}"`, `--define:KIND="${kind}"`]);
    }

    const page = await visit(t, (await site(t, path)).replace("index.html", "out-worker-main/main.js"));
    await page.evaluate(async () => {
      const options = { type: "module" };
      globalThis.workers = [new Worker("main.js", options), new SharedWorker("/out-shared-main/main.js", options)];
      await navigator.serviceWorker.register("/out-service-main/main.js", options);
    });
    const extension = join(path, "out-extension-main");
    cpSync(join(path, "manifest.json"), join(extension, "manifest.json"));
    const extended = await browser([`--load-extension=${extension}`], ["--disable-extensions"]);
    t.after(() => extended.close());
    assert.deepEqual((await reports).sort(), kinds.map((kind) => `${kind} got a reply`).sort());
  });

  test("the Vue recipe closes a runtime that was still connecting", async (t) => {
    const path = project("leaving", "vue");
    const main = `import { connect as connectNow } from "hyroute";
      import { createApp, onMounted, onUnmounted, reactive, ref } from "vue";
      const connect = (url) => (globalThis.connecting = connectNow(url));
      const app = createApp({ setup() { ${recipe("## Vue", node.url)} return () => null; } });
      app.mount(document.body);
      app.unmount();`;
    writeFiles(path, { "leave.js": main });
    const page = await visit(t, await site(t, await esbuild(path, "leave.js")));
    const send = () => globalThis.connecting.then((me) => me.queue("probe").send(1)).catch(({ code }) => code);
    assert.equal(await page.evaluate(send), "closed");
  });

  test("a named runtime outlasts hot reloads of its module", async (t) => {
    const path = project("hot-reload", "vue");
    const runtime = (version) => `${recipe("## Hot reload", node.url)}export const version = ${version};`;
    const main = `import { me, version } from "./runtime.js";
      import.meta.hot.accept();
      const outcome = await me.ready.then(() => "ready", ({ code }) => code);
      document.body.append(Object.assign(document.createElement("p"), { textContent: version + " " + outcome }));`;
    const html = '<body><script type="module" src="main.js"></script>';
    writeFiles(path, { "index.html": html, "main.js": main, "runtime.js": runtime(1) });
    const prints = start(t, path, [tool("vite"), "--host", "127.0.0.1", "--port", await freePort()]);
    const page = await visit(t, (await prints(/Local:\s+(\S+)\s/))[1]);
    for (const version of [1, 2, 3]) {
      if (version > 1) writeFiles(path, { "runtime.js": runtime(version) });
      await page
        .locator("p", { hasText: String(version) })
        .first()
        .waitFor();
    }
    assert.deepEqual(new Set(await page.locator("p").allTextContents()), new Set(["1 ready", "2 ready", "3 ready"]));
  });

  test("a content script leaves the site's storage alone, and an extension's page keeps its key", async (t) => {
    const path = project("content-script");
    const extension = await esbuild(path, "content.js", ["--format=iife", `--define:NODE_URL="${node.url}"`]);
    for (const name of ["manifest.json", "page.html"]) cpSync(join(path, name), join(extension, name));
    writeFiles(extension, { "background.js": "" });
    const context = await browserWithExtension(extension, folder("profile"));
    t.after(() => context.close());
    const page = await context.newPage();
    page.setDefaultTimeout(90_000);
    const load = async (url) => {
      await page.goto(url);
      return JSON.parse(await page.locator("body[data-result]").getAttribute("data-result"));
    };
    // The background script shows that the extension has loaded.
    if (context.serviceWorkers().length === 0) await context.waitForEvent("serviceworker", { timeout: 90_000 });

    const url = await site(t, folder("empty site"));
    const [first, second] = [await load(url), await load(url)];
    assert.notEqual(first.address, second.address);
    assert.deepEqual(first.warnings, ["key-not-kept", "session-not-kept"]);
    const stored = async () => [await indexedDB.databases(), localStorage.length, sessionStorage.length];
    assert.deepEqual(await page.evaluate(stored), [[], 0, 0]);

    const [own, again] = [await load(first.page), await load(first.page)];
    assert.deepEqual([own.address, own.warnings], [again.address, []]);
  });

  test("Vitest and Jest, with jsdom", async () => {
    const path = project("runners");
    const env = { NODE_URL: node.url };
    await run(path, [tool("vitest"), "run", "--globals", "--environment=jsdom", "--testTimeout=90000"], env);
    // Jest's default is CommonJS, which Babel or ts-jest would write.
    await run(path, [tool("esbuild"), "features.test.js", "--format=cjs", "--outfile=features.test.cjs"]);
    const [setup] = /setupFiles: .*\]/.exec(manual);
    const config = `export default { testEnvironment: "jsdom", testTimeout: 90000, testRegex: "test.cjs$", ${setup} };`;
    writeFileSync(join(path, "jest.config.js"), config);
    await run(path, [tool("jest"), "--no-cache"], env);
  });

  test("every public object works in Vue's proxies, and every listener runs in its zone", async (t) => {
    const path = project("objects");
    await run(path, [process.execPath, "proxies.js"], { NODE_URL: node.url });
    const page = await visit(t, await site(t, await esbuild(path, "zones.js")));
    const zones = await page.evaluate((url) => globalThis.listen(url), node.url);
    assert.equal(zones.length, 13);
    for (const [added, ran] of zones) assert.equal(ran, added);
  });
});
