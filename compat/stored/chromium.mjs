// What a page keeps in Chromium's IndexedDB.
import { browser } from "../../web/test/real/chromium.mjs";
import { recordPage } from "./page.mjs";

export { closeBrowser as close, openPage as open } from "./page.mjs";

/** @param {import("./build.mjs").Build} build @param {import("./fixture.mjs").Fixture} fixture */
export async function record(build, fixture) {
  const chromium = await browser();
  await recordPage(await chromium.newPage(), build, fixture).finally(() => chromium.close());
}
