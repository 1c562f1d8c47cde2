// What a page keeps in WebKit, where the state is in localStorage. Any browser reads that, so Chromium opens it.
import { webkit } from "../../web/test/real/webkit.mjs";
import { recordPage } from "./page.mjs";

export { closeBrowser as close, openPage as open } from "./page.mjs";

/** @param {import("./build.mjs").Build} build @param {import("./fixture.mjs").Fixture} fixture */
export async function record(build, fixture) {
  const page = await webkit();
  await recordPage(page, build, fixture).finally(() => page.close());
}
