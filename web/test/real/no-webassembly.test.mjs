import assert from "node:assert/strict";
import { test } from "node:test";
import { browser } from "./chromium.mjs";
import { serve } from "./serve.mjs";
import { files } from "./stage.mjs";

test("a page can tell whether it may run WebAssembly, and is told why not", async (t) => {
  const strict = { type: "text/html", body: "", headers: { "content-security-policy": "default-src 'self'" } };
  const [chromium, server] = await Promise.all([browser(), serve(files({ "/strict": strict }))]);
  t.after(() => Promise.all([chromium.close(), server.close()]));
  const page = await chromium.newPage();
  const isSupported = async (path) => {
    await page.goto(server.url + path);
    return page.evaluate(async () => (await import("/hyroute.js")).isSupported());
  };
  assert.deepEqual([await isSupported(""), await isSupported("strict")], [true, false]);

  await page.addInitScript(() => delete globalThis.WebAssembly);
  assert.equal(await isSupported(""), false);
  const codes = await page.evaluate(async () => {
    const { connect, load } = await import("/hyroute.js");
    const calls = [connect("/ws"), load(), connect("/ws", { module: new Uint8Array(8) })];
    return Promise.all(calls.map((call) => call.catch(({ code }) => code)));
  });
  assert.deepEqual(codes, Array(3).fill("no-webassembly"));
});

test("a policy that blocks the module's download is named as the cause", async (t) => {
  const policy = "script-src 'self' 'wasm-unsafe-eval'; connect-src 'self'";
  const strict = { type: "text/html", body: "", headers: { "content-security-policy": policy } };
  const [chromium, server, cdn] = await Promise.all([browser(), serve(files({ "/": strict })), serve(files())]);
  t.after(() => Promise.all([chromium.close(), server.close(), cdn.close()]));
  const page = await chromium.newPage();
  await page.goto(server.url);
  const url = `${cdn.url}hyroute.wasm`;
  const [missing, ...blocked] = await page.evaluate(async (url) => {
    const { connect, load } = await import("/hyroute.js");
    const failure = (call) => call.catch(({ code, message }) => `${code}: ${message}`);
    const both = await Promise.all([load("/missing.wasm"), load(url)].map(failure));
    return [...both, await failure(connect("/ws", { module: url })), await failure(load(fetch(url)))];
  }, url);
  const text = `module: cannot load hyroute.wasm: the Content-Security-Policy blocks ${url}; allow it in connect-src`;
  assert.deepEqual(blocked, [text, text, text]);
  assert.match(missing, /answered 404/);
});
