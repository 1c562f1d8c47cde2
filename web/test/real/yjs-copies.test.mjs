// The Yjs provider with a document from another copy of Yjs than the one that it imports.
import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { test } from "node:test";
import { HyrouteProvider } from "hyroute/yjs";
import * as imported from "yjs";
import { until } from "../../../internal/testbed/until.mjs";
import { generator } from "../page-faults/random.js";
import { sharedNode } from "./clients.mjs";

const required = createRequire(import.meta.url)("yjs");
// As in a bundle, nothing leads from a document to this copy.
const unreachable = await import(`${import.meta.resolve("yjs")}?second`);
const node = sharedNode();

async function provide(t, name, Y, options) {
  const doc = new Y.Doc();
  const provider = new HyrouteProvider(await node.join(t, { warning() {} }), name, doc, { store: true, ...options });
  t.after(() => doc.destroy());
  await provider.whenSynced;
  return provider;
}

// By letter, because redundant formatting splits a delta until Yjs has removed it.
const lettersOf = ({ insert, attributes }) => [...insert].map((letter) => [letter, attributes?.bold ?? false]);
const contentOf = ({ doc }) => [doc.getText("text").toDelta().flatMap(lettersOf), doc.getMap("map").toJSON()];

test("a required copy and an imported one agree on random edits, and so does the stored document", async (t) => {
  const initialContent = (doc) => doc.getMap("map").set("title", new required.Text("Agenda"));
  const backend = await provide(t, "random", required, { initialContent });
  const editor = await provide(t, "random", imported);
  const random = generator("two copies");
  const below = (limit) => random.pick([...Array(limit).keys()]) ?? 0;
  const converged = () => imported.equalSnapshots(imported.snapshot(editor.doc), required.snapshot(backend.doc));
  for (let step = 0; step < 200; step++) {
    const [{ doc }, Y] = below(2) ? [backend, required] : [editor, imported];
    const text = doc.getText("text");
    const at = below(text.length);
    const edits = [
      () => text.insert(at, `<${step}>`),
      () => text.delete(at, Math.min(2, text.length - at)),
      () => text.format(at, Math.min(3, text.length - at), { bold: below(2) ? true : null }),
      () => doc.getMap("map").set(`key ${below(3)}`, new Y.Text(`${step}`)),
    ];
    edits[below(edits.length)]();
    if (step % 20 === 19) await Promise.race([backend, editor].map(({ doc }) => until(doc, "update", converged)));
  }
  await Promise.all([backend.whenSaved, editor.whenSaved]);
  assert.equal(contentOf(editor)[1].title, "Agenda");
  assert.deepEqual(contentOf(backend), contentOf(editor));
  const reader = await provide(t, "random", required);
  assert.deepEqual(contentOf(reader), contentOf(editor));
  assert.ok(reader.doc.getMap("map").get("title") instanceof required.Text);
});

test("an unreachable copy reads maps and writes text, and refuses what it would get wrong", async (t) => {
  const warn = t.mock.method(console, "warn", () => {});
  const editor = await provide(t, "bundled", imported);
  editor.doc.getText("text").insert(0, "Agenda");
  editor.doc.getMap("map").set("state", "open");
  await editor.whenSaved;

  const backend = await provide(t, "bundled", unreachable);
  const refusal = { name: "HyrouteError", code: "bad-option", message: /second copy of Yjs/ };
  assert.match(warn.mock.calls[0].arguments[0], refusal.message);
  assert.equal(backend.doc.getMap("map").get("state"), "open");
  assert.throws(() => backend.doc.getText("text").toString(), refusal);
  backend.doc.getText("own").insert(0, "notes");
  assert.equal(backend.doc.getText("own").toString(), "notes");
  backend.doc.getMap("map").set("state", "closed");
  await until(editor.doc, "update", () => editor.doc.getMap("map").get("state") === "closed");

  backend.doc.getArray("list").push([1, 3]);
  await until(editor.doc, "update", () => editor.doc.getArray("list").length === 2);
  editor.doc.getArray("list").insert(1, [2]);
  await until(backend.doc, "update", () => backend.doc.getArray("list").length === 3);

  const failed = new Promise((_, reject) => backend.on("error", reject));
  editor.doc.getMap("map").set("state", "open again");
  await assert.rejects(failed, refusal);
  assert.equal(backend.status, "disconnected");
  assert.equal(backend.doc.getMap("map").get("state"), "closed");
});
