// Each run of the page's program adds an item to the shopping list, and stays. The peers add items too.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import { Arrivals } from "./arrivals.mjs";
import { putThroughOutages } from "./stored-story.mjs";

const page = "docs/yjs.md";
const imports = 'export { HyrouteProvider } from "hyroute/yjs"; export { Doc } from "yjs";';
// Each write of the first peers also replaces a draft, so the log outgrows the document.
const drafters = 3;
const draftBytes = 30_000;

test(page, (t) =>
  putThroughOutages(t, async (stage) => {
    stage.write("list.mjs", stage.block(page, "js", '"shopping"'));
    const { Doc, HyrouteProvider } = await import(pathToFileURL(stage.write("imports.mjs", imports)).href);
    const saved = [];
    const members = [];
    const runs = [];
    let notes;

    async function open(me) {
      const provider = new HyrouteProvider(me, "shopping", new Doc(), { store: true });
      const list = provider.doc.getArray("items");
      const seen = new Arrivals();
      const errors = [];
      list.observe(({ changes }) => {
        for (const item of changes.delta.flatMap(({ insert = [] }) => insert)) seen.add(item);
      });
      provider.on("error", (error) => errors.push(error));
      t.after(() => provider.destroy());
      await provider.whenSynced;
      return { provider, list, seen, errors };
    }

    async function fill(me, bytes) {
      const { provider } = await open(me);
      notes = randomBytes(bytes / 2).toString("hex");
      provider.doc.getText("notes").insert(0, notes);
      await provider.whenSaved;
      await provider.destroy();
    }

    async function prepare({ me, index }) {
      const member = await open(me);
      members.push(member);
      let count = 0;
      return async () => {
        count++;
        const item = `item ${index}.${count}`;
        member.list.push([item]);
        if (index < drafters)
          member.provider.doc.getMap("drafts").set("latest", new Uint8Array(randomBytes(draftBytes)));
        await member.provider.whenSaved;
        saved.push(item);
      };
    }

    /** Starts the program, and checks the first list that has its item. */
    async function add(item) {
      const expected = [...saved];
      const program = await stage.start([process.execPath, "list.mjs", item]);
      runs.push(program);
      const [line] = await program.prints(new RegExp(`^.*\\b${item}\\b.*(?=\n)`, "m"));
      const shown = line.split(", ");
      assert.equal(new Set(shown).size, shown.length, `an item is repeated in: ${line}`);
      assert.deepEqual(
        expected.filter((other) => !shown.includes(other)),
        [],
        "the program lacks saved items",
      );
      return shown;
    }

    async function run() {
      const item = `milk ${runs.length}`;
      await add(item);
      await Promise.all(members.map(({ seen }) => seen.of(item)));
      await members[0].provider.whenSaved;
      saved.push(item);
    }

    async function check() {
      await Promise.all(members.flatMap(({ seen }) => saved.map((item) => seen.of(item))));
      const items = members[0].list.toArray();
      assert.deepEqual(items.toSorted(), saved.toSorted());
      for (const { provider, list, errors } of members) {
        assert.deepEqual(list.toArray(), items);
        assert.ok(provider.doc.getText("notes").toString() === notes, "the notes differ");
        assert.deepEqual(errors, []);
      }
      const whole = new RegExp(`^${items.join(", ")}$`, "m");
      await Promise.all(runs.map((program) => program.prints(whole)));

      // With every copy gone, the list can only come from the node's disk.
      await Promise.all(members.map(({ provider }) => provider.destroy()));
      await Promise.all([...runs, stage.node].map((program) => program.kill()));
      await stage.node.start();
      assert.deepEqual(await add("bread"), [...items, "bread"]);
    }

    return { fill, prepare, run, check };
  }),
);
