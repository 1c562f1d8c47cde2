// A transfer that was cut, as the command, Node.js and a page keep it.
import assert from "node:assert/strict";
import { readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Program } from "../../internal/testbed/launcher.mjs";
import { startRouter } from "../../internal/testbed/router.mjs";
import { browser } from "../../web/test/real/chromium.mjs";
import { current } from "./build.mjs";
import { poll } from "./content/site.mjs";
import { copyAsCrashed } from "./file-store.mjs";
import { newFolder } from "./fixture.mjs";
import { pageWith, servePackage } from "./page.mjs";

export { closeBrowser as close } from "./page.mjs";

// Each receiver has at least this much when the transfers are cut.
const kept = 256 << 10;
const content = Uint8Array.from({ length: 12 * kept }, (_, i) => i >> 13);
const name = "video.bin";
const addressOf = (receiver) => `hyperty://localhost/${receiver}`;

/** Starts `hyroute listen --save`. */
function startCommand(build, url, folder) {
  const flags = ["--node", url, "--name", "command", "--save", folder, "--json", "--relay-only"];
  return new Program([build.command, "listen", ...flags], { ready: /hyperty:/ }).start();
}

/** Starts a runtime that saves each stream. */
async function startNodeJS(build, url, folder) {
  const { saveFile } = await build.import("./node");
  const me = await build.connect(url, { name: "nodejs" });
  me.on("stream", (stream) => saveFile(stream, join(folder, name)));
  return me;
}

/** Has a page receive a stream. `globalThis.received` resolves when it has the file. */
function startPage(page, url) {
  return page.evaluate(async (url) => {
    const { connect, receiveFile } = await import("/hyroute.js");
    const me = await connect(url, { name: "page", direct: false });
    globalThis.received = new Promise((resolve) => me.on("stream", (stream) => resolve(receiveFile(stream))));
    await me.ready;
  }, url);
}

/** @param {import("./build.mjs").Build} build @param {import("./fixture.mjs").Fixture} fixture */
export async function record(build, { folder }) {
  const [node, server, chromium] = await Promise.all([build.startNode(), servePackage(build), browser()]);
  const live = { command: newFolder(), nodejs: newFolder() };
  const page = await chromium.newPage();
  await page.goto(server.url);
  const [command] = await Promise.all([
    startCommand(build, node.url, live.command),
    startNodeJS(build, node.url, live.nodejs),
    startPage(page, node.url),
  ]);
  const router = await startRouter({ name: "the recorder", after() {} }, new URL(node.url).port);
  const sender = await build.connect(`ws://${router.address}/ws`);
  router.uplink.rate = 2 * kept;
  for (const receiver of ["command", "nodejs", "page"]) {
    sender.sendStream(addressOf(receiver), new File([content], name)).catch(() => undefined);
  }
  for (const [receiver, path] of Object.entries(live)) {
    await poll(() => readdirSync(path).some((file) => statSync(join(path, file)).size >= kept));
    await copyAsCrashed(path, join(folder, receiver));
  }
  const dumpFiles = () => page.evaluate(async () => (await import("/page-storage.mjs")).dumpFiles());
  let files;
  await poll(async () => {
    files = await dumpFiles().catch(() => ""); // a segment may be in the middle of its write
    return files.length > 2 * kept;
  });
  writeFileSync(join(folder, "page.json"), files);
  await Promise.all([command.kill(), node.kill(), chromium.close(), server.close()]);
}

/** @param {import("node:test").TestContext} t @param {import("./fixture.mjs").Fixture} fixture */
export async function open(t, { folder }) {
  const [node, page] = await Promise.all([current.startNode(), pageWith(t, join(folder, "page.json"))]);
  const [command, nodejs, sender] = await Promise.all([
    startCommand(current, node.url, join(folder, "command")),
    startNodeJS(current, node.url, join(folder, "nodejs")),
    current.connect(node.url),
    startPage(page, node.url),
  ]);
  t.after(async () => {
    await Promise.all([sender.close(), nodejs.close()]);
    await Promise.all([command.kill(), node.kill()]);
  });
  for (const receiver of ["command", "nodejs", "page"]) {
    let skipped = 0;
    const progress = ({ resumed }) => {
      skipped = resumed;
    };
    await sender.sendStream(addressOf(receiver), new File([content], name), { progress });
    assert.ok(skipped >= kept, `the ${receiver} continued at byte ${skipped}`);
  }
  for (const receiver of ["command", "nodejs"]) {
    assert.deepEqual(readdirSync(join(folder, receiver)), [name]);
    assert.ok(readFileSync(join(folder, receiver, name)).equals(content), `the ${receiver} has another file`);
  }
  const digest = await page.evaluate(async () => {
    const { file } = await globalThis.received;
    return [...new Uint8Array(await crypto.subtle.digest("SHA-256", await file.arrayBuffer()))];
  });
  assert.deepEqual(digest, [...new Uint8Array(await crypto.subtle.digest("SHA-256", content))]);
}
