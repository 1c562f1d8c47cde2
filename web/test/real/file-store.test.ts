// What a file store makes of its files after a crash or damage: every cut and every wrong byte of generated logs.
import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { after, type TestContext, test } from "node:test";
import { seeds } from "../../../internal/testbed/tier.mjs";
import { fileStore } from "../../src/node/index.ts";

const scratch = mkdtempSync(join(tmpdir(), "hyroute-file-store-"));
after(() => rmSync(scratch, { recursive: true }));
const newDirectory = () => mkdtempSync(join(scratch, "store-"));
const keys = ["a", "b", "c"];

type Contents = (string | undefined)[];

interface Log {
  directory: string;
  file: Buffer;
  /** The end of the file and the contents of the store, at first and after each write. */
  commits: { end: number; contents: Contents }[];
  length: Buffer;
}

/** Opens a store, applies the writes, and returns what it held at first and what it warned of. */
async function visit(directory: string, ...writes: Map<string, Uint8Array | undefined>[]) {
  const store = fileStore(directory);
  const warnings: string[] = [];
  await store.open?.((text) => warnings.push(text));
  const contents: Contents = keys.map((key) => store.get(key)?.join());
  for (const changes of writes) store.write(changes);
  store.close?.();
  return { contents, warnings };
}

async function generate(seed: number): Promise<Log> {
  let state = seed;
  const random = (below: number): number => {
    state = (state * 48271) % 0x7fffffff;
    return state % below;
  };
  const value = () => Uint8Array.from({ length: random(40) }, () => (random(3) ? random(256) : 0));
  const directory = newDirectory();
  const path = join(directory, "records");
  const commits: Log["commits"] = [];
  const model = new Map<string, Uint8Array | undefined>();
  for (let i = 0; i <= 5; i++) {
    const changes = new Map(keys.filter(() => i && random(3)).map((key) => [key, random(4) ? value() : undefined]));
    await visit(directory, ...(i ? [changes] : []));
    for (const [key, bytes] of changes) model.set(key, bytes);
    commits.push({ end: statSync(path).size, contents: keys.map((key) => model.get(key)?.join()) });
  }
  return { directory, commits, file: readFileSync(path), length: readFileSync(join(directory, "length")) };
}

/** Replaces the files. An empty `length` is what 0.2.0 leaves, which does not write it. */
function install({ directory }: Log, file: Uint8Array, length: Uint8Array | string): void {
  writeFileSync(join(directory, "records"), file);
  writeFileSync(join(directory, "length"), length);
}

/** The store opens with one warning and the commits that `file` has whole, and is sound from then on. */
async function assertRecovers(log: Log, file: Buffer, length: Uint8Array | string, warning: RegExp): Promise<void> {
  install(log, file, length);
  const whole = log.commits.filter(({ end }) => file.subarray(0, end).equals(log.file.subarray(0, end))).at(-1)!;
  const first = await visit(log.directory, new Map([["a", Uint8Array.of(7)]]));
  assert.deepEqual(first.contents, whole.contents);
  assert.equal(first.warnings.length, 1);
  assert.match(first.warnings[0]!, warning);
  assert.deepEqual(await visit(log.directory), { contents: ["7", ...whole.contents.slice(1)], warnings: [] });
}

async function assertRefused(log: Log, file: Buffer, message: RegExp): Promise<void> {
  install(log, file, log.length);
  await assert.rejects(visit(log.directory), { message });
  assert.deepEqual(readFileSync(join(log.directory, "records")), file);
}

for (const seed of seeds(3)) {
  test(`a torn last write leaves all that was committed (seed ${seed})`, async () => {
    const log = await generate(seed);
    const { end: start } = log.commits.at(-2)!;
    for (let at = start + 1; at < log.file.length; at++) {
      const cut = log.file.subarray(0, at);
      const unwritten = [Buffer.from(log.file).fill(0, at), Buffer.from(log.file).fill(0, start, at)];
      for (const file of [cut, Buffer.concat([cut, Buffer.alloc(200)]), ...unwritten]) {
        if (!file.equals(log.file)) await assertRecovers(log, file, at % 2 ? `${start}` : "", /incomplete last entry/);
      }
    }
  });

  test(`a file that is cut anywhere says so (seed ${seed})`, async () => {
    const log = await generate(seed);
    for (let at = 0; at < log.file.length; at++) {
      const file = log.file.subarray(0, at);
      if (at < log.commits[0]!.end) await assertRefused(log, file, /is damaged/);
      else await assertRecovers(log, file, log.length, /has lost its last \d+ bytes/);
    }
  });

  test(`a wrong byte is an error, or a warning in the last entry (seed ${seed})`, async () => {
    const log = await generate(seed);
    for (let at = 0; at < log.file.length; at++) {
      const file = Buffer.from(log.file);
      file[at]! ^= 1 << ((at + seed) % 8);
      const start = log.commits.filter(({ end }) => end <= at).at(-1)?.end;
      if (start === log.commits.at(-2)!.end) await assertRecovers(log, file, log.length, /has lost/);
      else await assertRefused(log, file, start ? new RegExp(`is damaged at byte ${start}$`) : /is damaged/);
    }
  });
}

test("a whole file opens without a warning, whatever became of its length file", async () => {
  const log = await generate(1);
  for (const length of [log.length, "", "18", "no number", Buffer.alloc(17), Buffer.alloc(40, 0xff)]) {
    install(log, log.file, length);
    assert.deepEqual(await visit(log.directory), { contents: log.commits.at(-1)!.contents, warnings: [] });
  }
});

test("a missing file is a loss, and a compacted one is not", async () => {
  const directory = newDirectory();
  await visit(directory, ...Array.from({ length: 9 }, () => new Map([["large", new Uint8Array(2 ** 20)]])));
  assert.ok(statSync(join(directory, "records")).size < 3 * 2 ** 20);
  assert.deepEqual((await visit(directory)).warnings, []);
  rmSync(join(directory, "records"));
  assert.match((await visit(directory)).warnings.join(), /has lost/);
});

/** Opens the built package's store in another process, which keeps it until it is killed. */
async function openIn(t: TestContext, program: string, directory: string): Promise<[ChildProcess, string]> {
  const script = `
    const { fileStore } = await import("${new URL("../../dist/node.js", import.meta.url)}");
    console.log(await fileStore(process.argv[1]).open().then(() => "open", (error) => error.message));
    process.stdin.resume();`;
  const child = spawn(program, ["--input-type=module", "--eval", script, directory], { stdio: ["pipe", "pipe", 2] });
  t.after(() => child.kill());
  return [child, String((await once(child.stdout!, "data"))[0]).trim()];
}

// OTHER_NODES lists the programs of other Node.js versions, like PATH.
const programs = [process.execPath, ...(process.env.OTHER_NODES?.split(delimiter) ?? [])];

test("the lock holds between processes, and a kill frees it", async (t) => {
  for (const [first, second] of programs.flatMap((one) => programs.map((other) => [one, other] as const))) {
    const directory = newDirectory();
    const [holder, opened] = await openIn(t, first, directory);
    assert.equal(opened, "open");
    assert.match((await openIn(t, second, directory))[1], /another runtime uses/, `${first}, then ${second}`);
    holder.kill("SIGKILL");
    await once(holder, "exit");
    assert.equal((await openIn(t, second, directory))[1], "open");
  }
});
