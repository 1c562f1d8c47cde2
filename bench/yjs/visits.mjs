// Visits a page that shows a stored document, over a long link: first with empty caches, and then once more.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { brotliCompressSync, constants } from "node:zlib";
import { browserWithProfile } from "../../web/test/real/chromium.mjs";
import { serve } from "../../web/test/real/serve.mjs";
import { DistantLink } from "./distant.mjs";
import { bundle } from "./editors.mjs";

/** @typedef {{ script: number, shown: number, synced: number }} Visit in milliseconds since the navigation */
/** @typedef {{ first: Visit, repeated: Visit }} Visits */
/** @typedef {import("./subjects.mjs").Subject & { script?: string }} Page a file in pages/; by default the client's */

export const linkShapes = [
  { roundTrip: 100, megabits: 10 },
  { roundTrip: 150, megabits: 1.6 },
];
/** The page that has the document in its HTML. */
export const preloadedPage = "hyroute-preloaded";
/** The page that reads the document over HTTP, and then loads the client. */
export const staticPage = "hyroute-static";
const text = Array.from({ length: 1800 }, (_, i) => `word${i * 7919}`).join(" ");
export const textLength = text.length;
// For a tab's process to start, and for the last visitor's departure to reach the server.
const rest = 500;
const visitLimit = 30_000;

// hyroute's pages follow "Starting faster" in docs/install.md.
const preload = '<link rel="preload" href="hyroute.wasm" as="fetch" type="application/wasm" crossorigin>';
const hints = { hyroute: preload };
const headers = { "content-encoding": "br", "cache-control": "max-age=3600, immutable" };

/** Returns a page's HTML and scripts, by path. @param {string} dist @param {string} page */
async function buildPage(dist, page) {
  const alias = { hyroute: join(dist, "hyroute.js") };
  const options = { alias, minify: true, write: false, metafile: true, splitting: page === staticPage };
  const { outputFiles, metafile } = await bundle(dist, `pages/${page}.js`, { ...options, outdir: `/${page}` });
  const files = {};
  for (const { path, contents } of outputFiles) {
    files[path] = { type: "text/javascript", body: brotliCompressSync(contents), headers };
  }
  files[`/${page}/hyroute.wasm`] = {
    type: "application/wasm",
    body: readFileSync(join(dist, "hyroute.wasm.br")),
    headers,
  };
  // Like Vite, the HTML names the chunks that the script needs at once.
  const { imports } = Object.values(metafile.outputs).find(({ entryPoint }) => entryPoint?.endsWith(`/${page}.js`));
  const chunks = imports.filter(({ kind }) => kind === "import-statement").map(({ path }) => basename(path));
  const html = [
    '<!doctype html><link rel="icon" href="data:,">',
    ...chunks.map((chunk) => `<link rel="modulepreload" href="${chunk}">`),
    `<script type="module" src="${page}.js"></script>`,
    hints[page] ?? "",
  ];
  return { ...files, [`/${page}/`]: { type: "text/html", body: html.join("") } };
}

/**
 * Serves all pages alike: the HTML is not cached, and all else is cached and in brotli.
 * @param {string} dist @param {string} page
 */
async function servePage(dist, page) {
  const files = await buildPage(dist, page);
  const template = files[`/${page}/`].body;
  /** @param {object} log an answer of the HTTP API */
  function preloadLog(log) {
    const html = `${template}<script type="application/json" id="log">${JSON.stringify(log)}</script>`;
    // The quality at which servers compress a page that they make for each request.
    const body = brotliCompressSync(html, { params: { [constants.BROTLI_PARAM_QUALITY]: 4 } });
    files[`/${page}/`] = { type: "text/html", body, headers: { "content-encoding": "br" } };
  }
  return { ...(await serve(files)), preloadLog };
}

/** Waits until the document is stored. @param {string} server @param {string} name */
async function readLog(server, name) {
  const response = await fetch(`http://${new URL(server).host}/api/v1/logs/${name}.yjs?wait=${visitLimit}`);
  const log = await response.json();
  assert.ok(log.items?.length > 0 && !log.more, "the document must be one page of its log");
  return log;
}

/** @param {import("playwright-core").BrowserContext} browser @param {string} url @returns {Promise<Visit>} */
async function visit(browser, url) {
  const page = await browser.newPage();
  page.on("pageerror", console.error);
  await page.addInitScript("globalThis.times = new Promise((resolve) => (globalThis.visited = resolve))");
  await sleep(rest);
  await page.goto(url, { waitUntil: "commit" });
  const times = await page.waitForFunction("times", null, { timeout: visitLimit });
  const result = await times.jsonValue();
  await page.goto("about:blank");
  await page.close();
  return result;
}

/**
 * Starts a browser with a profile on disk, because a private window keeps no compiled code.
 * @param {string} profile a new folder
 */
export async function startVisitor(profile) {
  const browser = await browserWithProfile(profile);
  /** @type {Map<Page, Awaited<ReturnType<typeof servePage>>>} */
  const sites = new Map();
  return {
    /**
     * Both visits to a new document, whose author stays in it, beside the server.
     * @param {import("./editors.mjs").Editors} authors @param {Page} page
     * @param {{ roundTrip: number, megabits: number }} linkShape @returns {Promise<Visits>}
     */
    async measure(authors, page, linkShape) {
      const { client, dist, urls, script = client } = page;
      if (!sites.has(page)) sites.set(page, await servePage(dist, script));
      const [site, server, name] = [sites.get(page), urls[0], randomUUID()];
      const author = await authors.create(dist);
      await author.call("open", { client, url: server, name });
      await author.call("paste", text);
      if (script === preloadedPage) site.preloadLog(await readLog(server, name));
      const link = new DistantLink(linkShape);
      try {
        // The new port makes a new origin, for which the browser has nothing cached or stored.
        const url = await link.to(`${site.url}${script}/`);
        const parameters = new URLSearchParams({ url: await link.to(server), name, length: text.length });
        const first = await visit(browser, `${url}#${parameters}`);
        const repeated = await visit(browser, `${url}#${parameters}`);
        return { first, repeated };
      } finally {
        link.close();
        await author.close();
      }
    },
    async close() {
      await browser.close();
      for (const site of sites.values()) site.close();
    },
  };
}
