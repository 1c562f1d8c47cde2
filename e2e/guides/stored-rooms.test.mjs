// The page's first program writes and prints a long chat. Each peer writes too, and shows it with the page's paging.
import assert from "node:assert/strict";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import { Arrivals } from "./arrivals.mjs";
import { putThroughOutages } from "./stored-story.mjs";

const page = "docs/stored-rooms.md";
const attachment = "x".repeat(2000);

/** Makes functions of the page's fragments. @param {import("./stage.mjs").Stage} stage */
function importFragments(stage) {
  const [paging, following] = stage.block(page, "js", "function loadOlder").split(/^(?=for await)/m);
  const source = `
    export function show(log) {
      ${paging}
      return { shown, loadOlder, async follow() { ${following} } };
    }
    export async function correct(log) {
      ${stage.block(page, "js", "edits: id")}
    }`;
  return import(pathToFileURL(stage.write("fragments.mjs", source)).href);
}

/** Requires each writer's lines, such as "ann 2", to count from 1. @param {string[]} texts */
function assertCounting(texts) {
  const counts = new Map();
  for (const text of texts.filter((text) => text.includes(" "))) {
    const [writer] = text.split(" ");
    counts.set(writer, (counts.get(writer) ?? 0) + 1);
    assert.equal(text, `${writer} ${counts.get(writer)}`);
  }
}

test(page, (t) =>
  putThroughOutages(t, async (stage) => {
    stage.write("hello.mjs", stage.block(page, "js", "const alice"));
    const { show, correct } = await importFragments(stage);
    const stored = [];
    const members = [];

    async function openLog(me) {
      const room = await me.join("chat.lobby");
      return room.openLog();
    }

    async function write(log, text) {
      await log.append({ text, attachment });
      stored.push(text);
    }

    async function fill(me, bytes) {
      const log = await openLog(me);
      await Promise.all(Array.from({ length: bytes / attachment.length }, (_, i) => write(log, `author ${i + 1}`)));
      await correct(log);
      stored.push("helo", "hello");
    }

    async function prepare({ me, index }) {
      const log = await openLog(me);
      const view = show(log);
      const seen = new Arrivals();
      view.shown.push = (item) => {
        seen.add(item.type === "entry" ? item.value.text : item.type);
        return Array.prototype.push.call(view.shown, item);
      };
      members.push({ ...view, log, seen, following: view.follow() });
      await seen.of("current");
      let count = 0;
      return () => {
        count++;
        return write(log, `peer${index} ${count}`);
      };
    }

    async function run() {
      const expected = [...stored];
      const program = await stage.start([process.execPath, "hello.mjs"]);
      await program.ended;
      assert.equal(program.child.exitCode, 0, program.output.slice(-2000));
      stored.push("hello");
      const lines = program.output.trimEnd().split("\n");
      const printed = new Set(lines);
      const hellos = (texts) => texts.filter((text) => text === "hello").length;
      assertCounting(lines);
      assert.equal(hellos(lines), hellos(stored));
      assert.deepEqual(
        expected.filter((text) => !printed.has(text)),
        [],
        "the program lacks stored entries",
      );
    }

    async function checkView({ shown, loadOlder, seen, following }) {
      await Promise.race([following, Promise.all(members.map((_, i) => seen.of(`end${i}`)))]);
      for (let more = true; more;) more = await loadOlder();
      const items = shown.filter(({ type }) => type !== "current");
      const texts = items.map(({ type, value }) => (type === "entry" ? value.text : type));
      assertCounting(texts);
      assert.deepEqual(texts.toSorted(), stored.toSorted());
      const edit = items.find(({ value }) => value.edits);
      assert.equal(items.find(({ id }) => id === edit.value.edits).value.text, "helo");
    }

    async function check() {
      await Promise.all(members.map(({ log }, i) => write(log, `end${i}`)));
      await Promise.all(members.map(checkView));
    }

    return { fill, prepare, run, check };
  }),
);
