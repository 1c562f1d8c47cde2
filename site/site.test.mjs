// Checks the built site: all its links, and a visit in Chromium.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { join, sep } from "node:path";
import { test } from "node:test";
import { serve } from "vitepress";
import { browser } from "../web/test/real/chromium.mjs";
import { archiveName } from "./archive.mjs";
import { base, output, staging } from "./config.mjs";

/** @type {(folder: string | URL) => string[]} */
const filesIn = (folder) => readdirSync(folder, { recursive: true }).map((name) => name.replaceAll(sep, "/"));
const files = new Set(filesIn(output));
const htmlFiles = [...files].filter((name) => name.endsWith(".html"));
const pages = new Map(htmlFiles.map((name) => [name, readFileSync(join(output, name), "utf8")]));

/** @type {(url: URL) => boolean} */
function exists({ pathname, hash }) {
  const file = decodeURIComponent(pathname).replace(/\/$/, "/index.html").slice(base.length);
  if (!pathname.startsWith(base) || !files.has(file)) return false;
  return !hash || pages.get(file).includes(` id="${decodeURIComponent(hash.slice(1))}"`);
}

test("every link, anchor, image and script exists", (t) => {
  const origin = "http://site.invalid";
  const broken = [];
  let count = 0;
  for (const [name, html] of pages) {
    for (const [, link] of html.matchAll(/<(?:a|img|link|script)\b[^>]* (?:href|src)="([^"]*)"/g)) {
      const url = new URL(link, origin + base + name);
      if (url.origin !== origin) continue;
      count++;
      if (!exists(url)) broken.push(`${name}: ${link}`);
    }
  }
  assert.deepEqual(broken, []);
  assert.ok(count > pages.size);
  t.diagnostic(`${count} links in ${pages.size} pages`);
});

test("the pages on deploying and on the examples offer their files", () => {
  for (const page of ["deploy/index.html", "deploy/monitoring/alerts.yaml.html", "examples/chat/index.html"]) {
    assert.ok(pages.get(page).includes(`/${archiveName}"`), page);
  }
  const names = execFileSync("tar", ["-tzf", join(output, archiveName)], { encoding: "utf8" }).split("\n");
  for (const name of ["deploy/hyroute.service", "deploy/monitoring/alerts.yaml", "examples/chat/server.js"]) {
    assert.ok(names.includes(`hyroute-files/${name}`), name);
  }
});

test("the sidebar has every page of the manual", () => {
  const manual = filesIn(new URL("../docs", import.meta.url)).filter((name) => /(?<!README)\.md$/.test(name));
  const sidebar = /<aside class="VPSidebar".*?<\/aside>/s.exec(pages.get("docs/index.html"))[0];
  const missing = manual.filter((name) => !sidebar.includes(`"${base}docs/${name.replace(/md$/, "html")}"`));
  assert.deepEqual(missing, []);
});

test("a reader finds the manual and the reference by navigation and by search", async (t) => {
  const { server } = await serve({ root: staging, port: 0 });
  t.after(() => server.close());
  const chromium = await browser();
  t.after(() => chromium.close());
  const page = await chromium.newPage({ viewport: { width: 1400, height: 900 } });
  page.setDefaultTimeout(120_000);
  const origin = `http://localhost:${server.address().port}`;
  const problems = [];
  page.on("pageerror", (error) => problems.push(error.message));
  page.on("console", (message) => message.type() === "error" && problems.push(message.text()));
  page.on("request", (request) => request.url().startsWith(origin) || problems.push(`loads ${request.url()}`));

  const follow = (area, name) => page.locator(area).getByRole("link", { name, exact: true }).first().click();
  const shows = (name) => page.locator("main").getByRole("heading", { name }).first().waitFor();
  async function search(words, target) {
    await page.getByRole("button", { name: "Search" }).click();
    await page.getByRole("searchbox").fill(words);
    await page.locator(`.VPLocalSearchBox a[href^="${base}${target}"]`).first().click();
  }

  // Until the scripts have run, the search button does nothing.
  await page.goto(origin + base, { waitUntil: "networkidle" });
  await follow(".VPSidebar", "Getting started");
  await shows(/^Getting started/);
  await search("validate zod", "docs/typescript.html");
  await shows(/^Validating what arrives/);

  await follow(".VPNavBar", "Reference");
  await follow("main", "hyroute/react");
  await follow("main", "useRoom");
  await shows(/^Example/);
  await search("sendStream", "reference/hyroute/interfaces/Runtime.html");
  await follow("main", "docs/streams.md");
  await shows(/^Streams/);

  await page.goto(`${origin}${base}reference/hyroute/interfaces/Room.html#broadcast`);
  await page.waitForFunction(() => Math.abs(document.getElementById("broadcast").getBoundingClientRect().top) < 300);
  assert.deepEqual(problems, []);
});
