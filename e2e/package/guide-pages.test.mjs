// Builds the pages in the manual's guides with the tarball, and uses them in Chromium.
import assert from "node:assert/strict";
import { EventEmitter, once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { long } from "../../internal/testbed/tier.mjs";
import { browser } from "../../web/test/real/chromium.mjs";
import { follow, projectWith, secret } from "./guides.mjs";
import { esbuild, site } from "./site.mjs";
import { run, start } from "./workspace.mjs";

const react = ["react@19.3.1", "react-dom@19.3.1"];
const tiptap = ["core", "starter-kit", "extension-collaboration", "extension-collaboration-caret", "static-renderer"];
const editorPackages = [
  ...react,
  ...tiptap.map((name) => `@tiptap/${name}@3.35.3`),
  ...["lexical", "@lexical/react", "@lexical/yjs"].map((name) => `${name}@0.53.0`),
  "codemirror@6.0.2",
  "@codemirror/view@6",
  "y-codemirror.next@0.3.6",
  "y-protocols@1.0.7",
  "yjs@13.6.33",
];
// Yjs undoes edits together if they are less than this many milliseconds apart.
const undoCaptureTime = 500;
const lexicalMain = `
  import { StrictMode } from "react";
  import { createRoot } from "react-dom/client";
  import Article from "./lexical.jsx";
  createRoot(document.body.appendChild(document.createElement("div"))).render(<StrictMode><Article /></StrictMode>);`;

/** @type {(page: import("playwright-core").Page, selector: string, hasText: string | RegExp) => Promise<void>} */
const shows = (page, selector, hasText) => page.locator(selector, { hasText }).first().waitFor();

describe("the guides' pages", { ...long, timeout: 1_200_000 }, () => {
  let chromium;
  before(async () => {
    chromium = await browser();
  });
  after(() => chromium.close());

  async function visit(t, url, moduleGate) {
    const page = await chromium.newPage();
    const faults = [];
    page.on("pageerror", (error) => faults.push(String(error)));
    page.on("console", (line) => {
      if (line.type() === "error" && !line.location().url.endsWith("favicon.ico")) faults.push(line.text());
    });
    t.after(() => page.close().then(() => assert.deepEqual(faults, [])));
    page.setDefaultTimeout(90_000);
    if (moduleGate) await page.route("**/*.wasm*", (route) => moduleGate.then(() => route.continue()));
    await page.goto(url);
    return page;
  }

  test("editors", async (t) => {
    const project = await projectWith("editors", editorPackages);
    await follow(t, project, ["editors.md", "backend-documents.md"], ["--api"]);
    writeFileSync(join(project, "lexical-main.jsx"), lexicalMain);
    const editor = "[contenteditable=true]";

    for (const entry of ["codemirror.js", "lexical-main.jsx", "tiptap.js"]) {
      await t.test(`${entry} shares edits and cursors, undoes only its own, and stores`, async (t) => {
        const url = await site(t, await esbuild(project, entry, ["--jsx=automatic"]));
        const a = await visit(t, url);
        const b = await visit(t, url);
        await a.locator(editor).click();
        await a.keyboard.type("first");
        await shows(b, editor, "first");
        await shows(b, "body", "Ann");

        await b.locator(editor).click();
        await b.keyboard.press("Control+End");
        await b.keyboard.type(" second");
        await shows(a, editor, "second");
        await a.waitForTimeout(undoCaptureTime);
        await a.keyboard.press("Control+Home");
        await a.keyboard.insertText("mistake");
        await shows(b, editor, "mistake");
        await b.keyboard.press("Control+End");
        await b.keyboard.type(" third");
        await shows(a, editor, "third");
        await a.keyboard.press("Control+z");
        await b.locator(editor, { hasNotText: "mistake" }).waitFor();
        await shows(b, editor, "third");

        const name = { "codemirror.js": "notes", "lexical-main.jsx": "article", "tiptap.js": "report" }[entry];
        await run(project, [process.execPath, "--input-type=module", "-e", untilStored(name, "third")]);
        await Promise.all([a.close(), b.close()]);
        await shows(await visit(t, url), editor, /first.*second third/);
      });
    }
    assert.match(await run(project, [process.execPath, "tiptap-html.mjs", "report"]), /^<p>.*second third<\/p>$/);
  });

  test("a production build of Next.js", async (t) => {
    const project = await projectWith("next", [
      ...react,
      "next@16.5.3",
      "jose@6",
      "yjs@13.6.33",
      "y-protocols@1.0.7",
      "lib0@0.2",
    ]);
    const { otherPort } = await follow(t, project, ["nextjs.md"], ["--config", "node.yaml"]);
    const next = ["env", "NEXT_TELEMETRY_DISABLED=1", `JWT_SECRET=${secret.JWT_SECRET}`, "node_modules/.bin/next"];
    const url = `http://localhost:${otherPort}`;

    for (const bundler of ["--turbopack", "--webpack"]) {
      await t.test(bundler, async (t) => {
        await run(project, [...next, "build", bundler]);
        await start(t, project, [...next, "start", "--hostname", "127.0.0.1", "--port", `${otherPort}`])(/Ready/);
        const a = await visit(t, url);
        const b = await visit(t, url);
        await shows(a, "p", "2 online");
        await a.getByRole("button", { name: "Greet" }).click();
        await shows(b, "pre", "guest: hello");

        const response = await fetch(`${url}/api/announce`, { method: "POST", body: "closing soon" });
        assert.equal(response.status, 200);
        for (const page of [a, b]) await shows(page, "pre", "backend: closing soon");
        await useBoard(t, `${url}/board`, `built with ${bundler}`);
      });
    }
  });

  /** @param {import("node:test").TestContext} t @param {string} url @param {string} text */
  async function useBoard(t, url, text) {
    const author = await visit(t, url);
    await author.fill("textarea", text);
    const lines = (await author.locator("li").count()) + 1;
    await author.getByRole("button", { name: "Greet" }).click();
    await author
      .locator("li")
      .nth(lines - 1)
      .waitFor();
    await shows(author, "p", "Saved");
    await author.close();

    const download = new EventEmitter();
    const page = await visit(t, url, once(download, "allowed"));
    assert.equal(await page.inputValue("textarea"), text);
    assert.equal(await page.locator("li").count(), lines);
    await page.fill("textarea", `${text}, typed early`);
    await shows(page, "p", "Saving");
    download.emit("allowed");
    await shows(page, "p", "Saved");
    assert.ok((await (await fetch(url)).text()).includes(`>${text}, typed early</textarea>`));
    assert.equal(await page.locator("li").count(), lines);
  }
});

/**
 * A program that ends once the node has stored a document with this text.
 * @param {string} name
 * @param {string} text
 */
function untilStored(name, text) {
  return `
    import { encodeStateAsUpdate } from "yjs";
    import { load } from "./documents.mjs";
    while (!Buffer.from(encodeStateAsUpdate(await load("${name}"))).includes("${text}"));`;
}
