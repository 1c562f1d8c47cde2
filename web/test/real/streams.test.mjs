import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { createReadStream, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { test } from "node:test";
import { promisify } from "node:util";
import { root } from "../corpus.mjs";
import { collect, open, sharedNode } from "./clients.mjs";
import { freePort, startNode } from "./message-node.mjs";
import { stage } from "./stage.mjs";

const node = sharedNode();
const run = promisify(execFile);
const firstWindow = 4 << 20;
const content = randomBytes(firstWindow + 100_001);
const interrupted = (reason) => ({ code: "interrupted", reason });

/** Offers a source, and returns the sender's promise with the receiver's stream. */
async function offer(a, b, source, options) {
  const offered = collect();
  const stop = b.on("stream", offered.add);
  const sent = a.sendStream(b.address, source, options);
  const [stream] = await Promise.race([offered, sent]);
  stop();
  return { sent, stream };
}

const pair = (t) => Promise.all([node.join(t), node.join(t)]);

function folder(t) {
  const path = mkdtempSync(join(tmpdir(), "hyroute-streams-"));
  t.after(() => rmSync(path, { recursive: true }));
  return path;
}

test("a file arrives with its description, and both ends see progress", async (t) => {
  const [a, b] = await pair(t);
  const [sending, reading] = [[], []];
  const file = new File([content], "a.png", { type: "image/png" });
  const { sent, stream } = await offer(a, b, file, { metadata: [1], progress: (p) => sending.push(p) });
  const { from, to, name, size, metadata } = stream;
  assert.deepEqual([from, to, name, size, metadata], [a.address, b.address, "a.png", file.size, [1]]);
  const blob = await stream.blob({ progress: (p) => reading.push(p) });
  assert.equal(blob.type, "image/png");
  assert.ok(content.equals(Buffer.from(await blob.arrayBuffer())));
  assert.deepEqual(await sent, { bytes: size });
  for (const steps of [sending, reading]) {
    assert.deepEqual([steps[0].bytes, steps.at(-1)], [0, { bytes: size, size }]);
    assert.ok(steps.length > 2);
  }
  assert.throws(() => stream.accept(), /already accepted/);
});

test("every kind of source arrives whole, also within one runtime", async (t) => {
  const [a, b] = await pair(t);
  for (const from of [a, b]) {
    for (const [source, length] of [
      [new Blob([]), 0],
      [content.subarray(0, firstWindow), firstWindow],
      [Uint8Array.from(content.subarray(0, 9)).buffer, 9],
      [new Blob([content]).stream(), content.length],
      [Readable.from([...content.subarray(0, 500)].map((byte) => Uint8Array.of(byte))), 500],
    ]) {
      const { sent, stream } = await offer(from, b, source);
      assert.ok(content.subarray(0, length).equals(await buffer(stream.accept())));
      assert.deepEqual(await sent, { bytes: length });
    }
  }
});

test("a file stream has its base name, and a mistyped option leaves the offer open", async (t) => {
  const { sent, stream } = await offer(...(await pair(t)), createReadStream(`${root}docs/streams.md`));
  assert.equal(stream.name, "streams.md");
  await assert.rejects(stream.blob({ onProgress() {} }), { code: "bad-option", message: /onProgress/ });
  assert.equal((await stream.blob()).size, (await sent).bytes);
});

test("many streams share one session without overflowing it", async (t) => {
  const [a, b] = await pair(t);
  b.on("stream", (stream) => stream.pipeTo(new WritableStream()));
  const all = Array.from({ length: 100 }, () => a.sendStream(b.address, content.subarray(0, 200_000)));
  for (const sent of await Promise.all(all)) assert.equal(sent.bytes, 200_000);
});

test("a receiver can decline, or take no streams", async (t) => {
  const [a, b] = await pair(t);
  const messages = collect();
  b.on("message", (message) => messages.add(message.value));
  const { sent, stream } = await offer(a, b, content);
  stream.decline("not today");
  await assert.rejects(sent, { code: "declined", message: /not today/, maybe: false });
  await assert.rejects(a.sendStream(b.address, content), { code: "no-listener", reason: "no-streams" });
  await a.send(b.address, "first");
  assert.deepEqual(await messages, ["first"]);
});

// The sender can count its streams only per address, so with several addresses the receiver must turn some away.
for (const addresses of [1, 3]) {
  test(`more streams than a receiver takes wait their turn, between ${addresses} addresses`, async (t) => {
    const [a, b] = await pair(t);
    const full = collect();
    let [open, most] = [0, 0];
    b.on("stream", async (stream) => {
      most = Math.max(most, ++open);
      if (open === 256) full.add();
      await full;
      open--;
      await stream.blob();
    });
    const targets = [b, b.register(`${b.address}/second`), b.address];
    // Together the offers are larger than a session's queue.
    const metadata = "m".repeat(20_000);
    const all = Array.from({ length: 400 }, (_, n) => {
      const from = a.register(`${[a.address, a.url, "second-name"][n % addresses]}/${n}`).address;
      return a.sendStream(targets[n % addresses], new Blob(["x"]), { from, metadata });
    });
    for (const sent of await Promise.all(all)) assert.equal(sent.bytes, 1);
    assert.equal(most, 256);
  });
}

test("pipeTo reads only as fast as a destination with a long queue writes", async (t) => {
  const [a, b] = await pair(t);
  const { sent, stream } = await offer(a, b, content);
  let [read, written, ahead] = [0, 0, 0];
  const write = async (piece) => {
    await new Promise(setImmediate);
    written += piece.length;
    ahead = Math.max(ahead, read - written);
  };
  const progress = ({ bytes }) => {
    read = bytes;
  };
  await stream.pipeTo(new WritableStream({ write }, { highWaterMark: 16_384 }), { progress });
  assert.equal((await sent).bytes, written);
  assert.ok(ahead < 200_000, `${ahead} bytes waited in the destination`);
});

test("an unread stream stops its source, holds up no other, and can be cancelled", async (t) => {
  const [a, b] = await pair(t);
  const [full, cancelled] = [collect(), collect()];
  let pulls = 0;
  const pull = (controller) => controller.enqueue(new Uint8Array(1 << 20).fill(pulls++));
  const source = new ReadableStream({ pull, cancel: cancelled.add }, { highWaterMark: 0 });
  const { sent, stream } = await offer(a, b, source, { progress: ({ bytes }) => bytes === firstWindow && full.add() });
  assert.equal(pulls, 0);
  const readable = stream.accept();
  await full;
  await (await offer(a, b, content)).stream.blob();
  assert.equal(pulls, 5);
  await readable.cancel("enough");
  await assert.rejects(sent, { ...interrupted("cancelled"), message: /enough/ });
  await cancelled;
});

test("a withdrawn offer aborts the receiver's signal", async (t) => {
  const control = new AbortController();
  const { sent, stream } = await offer(...(await pair(t)), content, { signal: control.signal });
  control.abort();
  await Promise.all([once(stream.signal, "abort"), assert.rejects(sent, { code: "aborted" })]);
  await assert.rejects(stream.blob(), interrupted("cancelled"));
});

test("a bad source fails both ends", async (t) => {
  const [a, b] = await pair(t);
  for (const [source, size, reason] of [
    [() => new Blob(["hello"]), 4, "size-mismatch"],
    [() => new Blob(["hello"]), 6, "size-mismatch"],
    [() => Readable.from([content, "text"]), undefined, "source-failed"],
    [() => createReadStream(join(folder(t), "missing")), undefined, "source-failed"],
  ]) {
    const { sent, stream } = await offer(a, b, source(), { size });
    await assert.rejects(stream.blob(), interrupted(reason));
    await assert.rejects(sent, interrupted(reason));
  }
});

test("a source or a destination that throws a value without text fails both ends", async (t) => {
  const [a, b] = await pair(t);
  const fail = () => Promise.reject(Object.create(null));
  const unread = await offer(a, b, new ReadableStream({ pull: fail }));
  await assert.rejects(unread.stream.blob(), interrupted("source-failed"));
  await assert.rejects(unread.sent, interrupted("source-failed"));
  const unwritten = await offer(a, b, content);
  await assert.rejects(unwritten.stream.pipeTo(new WritableStream({ write: fail })));
  await assert.rejects(unwritten.sent, interrupted("cancelled"));
});

test("a destination that fails fails the sender", async (t) => {
  const [a, b] = await pair(t);
  for (const step of ["write", "close"]) {
    const { sent, stream } = await offer(a, b, content);
    await assert.rejects(
      stream.pipeTo(new WritableStream({ [step]: () => Promise.reject(new Error("full")) })),
      /full/,
    );
    await assert.rejects(sent, { ...interrupted("cancelled"), message: /cannot store/ });
  }
});

test("closing one end fails the other, without an unhandled rejection", async (t) => {
  const [a, b] = await pair(t);
  const warned = collect();
  b.on("warning", ({ code, cause }) => code === "listener" && warned.add(cause.reason));
  b.on("stream", (stream) => stream.blob());
  await assert.rejects(a.sendStream(b.address, new ReadableStream(), { progress: () => a.close() }), {
    code: "closed",
  });
  assert.deepEqual(await warned, ["peer-lost"]);
});

test("a page that unloads tells the other end", async (t) => {
  const here = await stage();
  t.after(() => here.close());
  const [page, receiver] = [await here.open(), await node.join(t)];
  const offered = new Promise((resolve) => receiver.on("stream", resolve));
  await page.evaluate(
    async ([url, to]) => {
      const me = await globalThis.hyroute.connect(url);
      const source = new ReadableStream({ start: (controller) => controller.enqueue(new Uint8Array(1)) });
      void globalThis.told(me.sendStream(to, source));
    },
    [node.url, receiver.address],
  );
  const reader = (await offered).accept().getReader();
  await reader.read();
  const failed = assert.rejects(reader.read(), { ...interrupted("peer-lost"), message: /it was closed/ });
  // Not a real unload, in which the browser may drop the last write.
  await page.evaluate(() => dispatchEvent(new PageTransitionEvent("pagehide")));
  await failed;
});

test("a stream survives a node restart", async (t) => {
  let own = await startNode(await freePort());
  const [a, b] = await Promise.all([open(t, own.url), open(t, own.url)]);
  t.after(() => own.stop());
  async function* source() {
    yield content.subarray(0, 3e6);
    await own.stop();
    own = await startNode(own.port);
    yield content.subarray(3e6);
  }
  const { sent, stream } = await offer(a, b, source(), { timeout: 120_000 });
  assert.ok(content.equals(await buffer(stream.accept())));
  await sent;
});

test("mistakes are named", async (t) => {
  const a = await node.join(t);
  for (const [source, options, code, message] of [
    ["file.txt", {}, "unsupported-payload", /String/],
    [undefined, {}, "unsupported-payload", /Undefined/],
    [content, () => {}, "bad-option", /an object such as/],
    [content, "name.txt", "bad-option", /an object such as/],
    [content, { size: -1 }, "bad-option", /size/],
    [content, { onProgress() {} }, "bad-option", /onProgress/],
    [content, { metadata: { id: 1n } }, "unsupported-payload", /metadata\.id/],
    [content, { name: "n".repeat(60_000) }, "too-big", /59904/],
    [content, { signal: AbortSignal.abort() }, "aborted", /stream to/],
  ])
    await assert.rejects(a.sendStream(a.address, source, options), { code, message });
});

test("a file goes to the command and back", async (t) => {
  const [a, path] = [await node.join(t), folder(t)];
  const hyroute = (...args) => run(process.env.HYROUTE ?? `${root}bin/hyroute`, [...args, "--node", node.url]);
  const listening = hyroute("listen", "--name", "saver", "--save", path, "--count", "1", "--json");
  t.after(() => listening.child.kill());
  await once(listening.child.stdout, "data");
  await a.sendStream("hyperty://localhost/saver", content, { name: "../é.png", metadata: { n: 1 } });
  assert.match((await listening).stdout, /"metadata":\{"n":1\}/);
  const got = collect();
  a.on("stream", async (stream) => got.add([stream, await buffer(stream.accept())]));
  await hyroute("send", a.address, "--file", join(path, "é.png"));
  const [[{ name, type, size }, bytes]] = await got;
  assert.deepEqual([name, type, size, content.equals(bytes)], ["é.png", "image/png", content.length, true]);
});

test("the examples in docs/streams.md print what they say", async (t) => {
  const page = readFileSync(`${root}docs/streams.md`, "utf8").replaceAll("localhost:8080", node.url);
  const examples = [...page.matchAll(/prints `([^`]+)`:\n\n```(js|go)\n(.*?)```/gs)];
  assert.equal(examples.length, 2);
  for (const [, output, language, code] of examples) {
    const file = join(folder(t), "main.go");
    if (language === "go") writeFileSync(file, code);
    const command = language === "go" ? ["go", ["run", file]] : [process.execPath, ["--input-type=module", "-e", code]];
    assert.equal((await run(...command, { cwd: `${root}web` })).stdout, `${output}\n`);
  }
});
