// Files that continue, between programs. SEEDS chooses how many stories run.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { startRouter } from "../../../internal/testbed/router.mjs";
import { seeds } from "../../../internal/testbed/tier.mjs";
import { fileSource, saveFile } from "../../dist/node-node.js";
import { generator } from "../page-faults/random.js";
import { collect, open, sharedNode } from "./clients.mjs";

const node = sharedNode();
const block = 262_144;
const content = randomBytes(20 * block + 77);

function folder(t) {
  const path = fs.mkdtempSync(join(tmpdir(), "hyroute-resume-"));
  t.after(() => fs.rmSync(path, { recursive: true }));
  return path;
}

const partsIn = (path) => fs.readdirSync(path).flatMap((name) => (name.endsWith(".part") ? join(path, name) : []));

/** Offers a source to `saveFile`. The promises resolve with undefined or an error. */
async function start(a, b, source, path, { sending, receiving } = {}) {
  const offered = collect();
  const stop = b.on("stream", offered.add);
  const errorOf = (promise) => promise.then(() => undefined).catch((error) => error);
  const sent = errorOf(a.sendStream(b.address, source, { name: "a.bin", ...sending }));
  const [stream] = await offered;
  stop();
  const transfer = { stream, sent, resumed: 0 };
  const progress = ({ bytes, resumed = 0 }) => {
    transfer.resumed = resumed;
    receiving?.progress?.(bytes);
  };
  return Object.assign(transfer, { saved: errorOf(saveFile(stream, path, { ...receiving, progress })) });
}

async function finish(transfer, path, expected) {
  assert.deepEqual([await transfer.sent, await transfer.saved], [undefined, undefined]);
  assert.ok(fs.readFileSync(path).equals(expected));
  return transfer.resumed;
}

/** A source whose data stops before the byte at `end`. */
function stalling(bytes, end) {
  const blob = new Blob([bytes]);
  blob.stream = () => new ReadableStream({ start: (controller) => controller.enqueue(bytes.subarray(0, end)) });
  return blob;
}

/** Starts a transfer that stays open after `end` bytes. */
async function startStalled(a, b, path, end, options) {
  const reached = collect();
  const receiving = { ...options, progress: (bytes) => bytes === end && reached.add() };
  const transfer = await start(a, b, stalling(content, end), path, { receiving });
  await reached;
  return transfer;
}

const someFile = await fs.promises.open(import.meta.filename);
const fileHandles = Object.getPrototypeOf(someFile);
await someFile.close();

/** The next write to any file stores half of its bytes, and the one after it finds the disk full. */
function fillDiskOnce() {
  const { write } = fileHandles;
  fileHandles.write = function (bytes, at, length, position) {
    fileHandles.write = () => {
      fileHandles.write = write;
      return Promise.reject(new Error("ENOSPC: no space left on device"));
    };
    return write.call(this, bytes, at, length >> 1, position);
  };
}

function flipped(bytes, at) {
  const copy = Buffer.from(bytes);
  copy[at] ^= 1;
  return copy;
}

/** How much of a stored part a correct transfer of `bytes` skips. */
function reusable(part, bytes) {
  for (let at = 0; at < bytes.length; at += block) {
    const end = Math.min(at + block, bytes.length);
    if (!part.subarray(at, end).equals(bytes.subarray(at, end))) return at;
  }
  return bytes.length;
}

for (const seed of seeds(8)) {
  test(`seed ${seed}: through cuts, changes and damage, exactly the equal blocks are skipped`, async (t) => {
    const { pick } = generator(`resume ${seed}`);
    const below = (limit) => Math.floor((limit * pick([...Array(997).keys()])) / 997);
    const [directory, sources] = [folder(t), folder(t)];
    const path = join(directory, "saved");
    let bytes = content.subarray(0, pick([block + 1, 4 * block, 7 * block - 1, content.length]));
    let [a, b] = await Promise.all([node.join(t), node.join(t)]);
    for (let round = 0; ; round++) {
      const [stored] = partsIn(directory);
      const expected = stored ? reusable(fs.readFileSync(stored), bytes) : 0;
      fs.writeFileSync(join(sources, "a"), bytes);
      const source = pick([bytes, new Blob([bytes]), fileSource(join(sources, "a"))]);
      const [sending, receiving] = [new AbortController(), new AbortController()];
      const how = round < 4 && pick(["sender", "receiver", "sending", "receiving", "disk"]);
      const cuts = { sender: () => a.close(), receiver: () => b.close(), disk: fillDiskOnce };
      Object.assign(cuts, { sending: () => sending.abort(), receiving: () => receiving.abort() });
      const cutAt = expected + 1 + below((bytes.length - expected) / 2);
      let read = 0;
      const progress = (now) => {
        if (how && read < cutAt && now >= cutAt) cuts[how]();
        read = now;
      };
      const transfer = await start(a, b, source, path, {
        sending: { signal: sending.signal },
        receiving: { signal: receiving.signal, progress },
      });
      const [error] = await Promise.all([transfer.saved, transfer.sent]);
      assert.equal(transfer.resumed, expected);
      if (!error) break;
      assert.ok(how && !fs.existsSync(path), error);
      if (how === "disk") assert.match(`${error.code} ${error.message}`, /^store .*ENOSPC/);
      const [part, ...others] = partsIn(directory);
      const kept = fs.readFileSync(part);
      assert.ok(others.length === 0 && kept.equals(bytes.subarray(0, kept.length)));
      assert.ok(kept.length >= (how === "disk" ? read - block : read));
      if (how === "sender") a = await node.join(t);
      if (how === "receiver") b = await node.join(t);
      const change = pick(["none", "none", "source", "flip", "tear", "garbage"]);
      if (change === "source") bytes = flipped(bytes, block + below(bytes.length - block));
      if (change === "flip") fs.writeFileSync(part, flipped(kept, below(kept.length)));
      if (change === "tear") fs.truncateSync(part, below(kept.length));
      if (change === "garbage") fs.appendFileSync(part, Buffer.alloc(below(2 * bytes.length)));
    }
    assert.ok(fs.readFileSync(path).equals(bytes));
    assert.deepEqual(fs.readdirSync(directory), ["saved"]);
  });
}

test("a second offer takes over from a silent sender, and both ends report the skipped bytes", async (t) => {
  const [router, path] = [await startRouter(t, node.port), join(folder(t), "saved")];
  const lost = await open(t, `ws://${router.address}/ws`, { domain: "localhost" });
  const [a, b] = await Promise.all([node.join(t), node.join(t)]);
  const first = await startStalled(lost, b, path, 5 * block + 9);
  router.up = false;
  router.forget();
  const steps = [];
  const second = await start(a, b, content, path, { sending: { progress: (step) => steps.push(step) } });
  const [size, resumed] = [content.length, await finish(second, path, content)];
  assert.equal(resumed, 5 * block);
  assert.deepEqual(steps.slice(0, 2), [
    { bytes: 0, size },
    { bytes: resumed, size, resumed },
  ]);
  assert.equal((await first.saved).reason, "peer-lost");
});

test("two live senders of one name share no file, and declining deletes a part", async (t) => {
  const directory = folder(t);
  const [a, b, c] = await Promise.all([node.join(t), node.join(t), node.join(t)]);
  const first = await startStalled(a, b, join(directory, "first"), 3 * block);
  const [other, path] = [flipped(content, 2 * block), join(directory, "second")];
  assert.equal(await finish(await start(c, b, other, path), path, other), 0);
  assert.ok(!first.stream.signal.aborted);
  assert.equal(fs.statSync(partsIn(directory)[0]).size, 3 * block);
  first.stream.decline();
  assert.equal((await first.saved).reason, "cancelled");
  assert.deepEqual(fs.readdirSync(directory), ["second"]);
});

test("a source that cannot skip is saved, and leaves no part when it fails", async (t) => {
  const [a, directory] = [await node.join(t), folder(t)];
  const path = join(directory, "saved");
  const short = await start(a, a, new Blob([content]).stream(), path, { sending: { size: content.length + 1 } });
  assert.equal((await short.saved).reason, "size-mismatch");
  assert.deepEqual(fs.readdirSync(directory), []);
  await finish(await start(a, a, new Blob([content]).stream(), path), path, content);
  await finish(await start(a, a, new Blob([]), path), path, Buffer.alloc(0));
});

test("a File that is longer than it says, as in Firefox after a change, does not continue", async (t) => {
  const [a, path] = [await node.join(t), join(folder(t), "saved")];
  const cut = new AbortController();
  const first = await startStalled(a, a, path, 3 * block, { signal: cut.signal });
  cut.abort();
  await first.saved;
  const grown = Object.defineProperty(new Blob([content, "more"]), "size", { value: content.length });
  const second = await start(a, a, grown, path);
  assert.match((await second.sent).message, /content changed/);
  assert.deepEqual([(await second.saved).reason, second.resumed], ["source-failed", 3 * block]);
});

test("a file that cannot fit is refused at once", async (t) => {
  const [a, directory] = [await node.join(t), folder(t)];
  const refused = await start(a, a, content, join(directory, "saved"), { sending: { size: 2 ** 52 } });
  const [sent, saved] = [await refused.sent, await refused.saved];
  assert.match(`${sent.reason} ${sent.message}`, /^cancelled .*do not fit/);
  assert.deepEqual([saved.code, fs.readdirSync(directory)], ["store", []]);
});

test("a part has the documented name, and only expired parts are deleted", async (t) => {
  const [a, directory] = [await node.join(t), folder(t)];
  const bytes = Buffer.from(Array.from({ length: 600_000 }, (_, n) => n % 251));
  const [own, expired, recent] = ["a67e4f40ccb0a8372bd9f9f0468fdf3f", "a".repeat(32), "b".repeat(32)].map(
    (key) => `.hyroute-js1-${key}-0.part`,
  );
  for (const [name, days] of Object.entries({ [own]: 6, [expired]: 8, [recent]: 6, "other.part": 8 })) {
    const time = Date.now() / 1000 - days * 86_400;
    fs.writeFileSync(join(directory, name), bytes.subarray(0, 550_000));
    fs.utimesSync(join(directory, name), time, time);
  }
  const path = join(directory, "saved");
  assert.equal(await finish(await start(a, a, bytes, path), path, bytes), 2 * block);
  assert.deepEqual(fs.readdirSync(directory).sort(), [recent, "other.part", "saved"]);
});

test("a path that cannot be written and a file that has changed fail both ends", async (t) => {
  const [a, directory] = [await node.join(t), folder(t)];
  const refused = await start(a, a, content, directory);
  assert.match((await refused.sent).message, /cannot store/);
  const { code, message } = await refused.saved;
  assert.deepEqual([code, /no regular file/.test(message)], ["store", true]);

  const path = join(directory, "source");
  fs.writeFileSync(path, content);
  const source = fileSource(path);
  fs.utimesSync(path, 1, 1);
  const changed = await start(a, a, source, join(directory, "saved"));
  assert.match((await changed.sent).message, /has changed/);
  assert.equal((await changed.saved).reason, "source-failed");
  assert.throws(() => fileSource(directory), { code: "unsupported-payload" });
  await assert.rejects(saveFile({}, path), { code: "bad-option" });
});
