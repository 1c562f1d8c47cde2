// What React Native gets builds, and loads without the globals of a browser.
import assert from "node:assert/strict";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { runInNewContext } from "node:vm";
import { build } from "esbuild";

const resolveDir = fileURLToPath(new URL("../../", import.meta.url));

/** Bundles an entry point as Metro resolves it, and evaluates it with stand-ins for the peer dependencies. */
async function importNatively(name: string): Promise<Record<string, CallableFunction>> {
  const { outputFiles } = await build({
    stdin: { contents: `export * from "${name}";`, resolveDir },
    bundle: true,
    write: false,
    format: "cjs",
    conditions: ["react-native"],
    external: ["react", "yjs", "y-protocols"],
    logOverride: { "empty-import-meta": "error" },
  });
  assert.doesNotMatch(outputFiles[0]!.text, /\bstatic \{|\bimport\(/, "Babel or Hermes refuses this syntax");
  const module = { exports: {} };
  // Hermes has a TextEncoder, but no TextDecoder.
  runInNewContext(outputFiles[0]!.text, { module, require: () => ({}), TextEncoder });
  return module.exports;
}

for (const name of ["hyroute", "hyroute/react", "hyroute/yjs", "hyroute/yjs/preload", "hyroute/yjs/react"]) {
  test(`${name} has the same exports in React Native`, async () => {
    const publicNames = (exports: object): string[] => Object.keys(exports).filter((key) => !key.startsWith("_"));
    assert.deepEqual(publicNames(await importNatively(name)).sort(), publicNames(await import(name)));
  });
}

test("React Native is told that it is not supported", async () => {
  const { isSupported, connect, load } = await importNatively("hyroute");
  assert.equal(isSupported!(), false);
  for (const call of [connect!, load!]) await assert.rejects(call("/ws"), { code: "no-webassembly" });
});
