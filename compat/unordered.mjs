// A released member gets a current one's unordered values.
// Usage: node unordered.mjs RELEASE_DIST NODE_URL
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import { until } from "../internal/testbed/until.mjs";

const [release, url] = process.argv.slice(2);
const packages = [pathToFileURL(`${release}/hyroute.js`), "../web/dist/hyroute.js"];
const [released, current] = await Promise.all(packages.map(async (path) => (await import(path)).connect(url)));
const options = { timeout: 60_000 };
after(() => Promise.all([released.close(), current.close()]));

for (const directLimit of [0, 16])
  for (const secret of [undefined, "a secret that only this test uses"])
    test(`limit ${directLimit}, secret ${!!secret}`, options, async (t) => {
      const old = await released.join(t.name, { secret });
      const room = await current.join(t.name, { secret, directLimit });
      const got = [];
      old.on("message", ({ value, latest }) => got.push(latest ? value : 0));
      old.on("gap", () => got.push(-1));
      await room.broadcast(new Uint8Array(200_000)); // causes early copies
      for (let value = 1; value <= 20; value++) {
        await room.broadcast(value, { latest: "position", unordered: true });
        await nextTurn();
      }
      await until(old, "message", () => got.includes(20) && got.includes(0));
      got.unshift(...got.splice(got.indexOf(0), 1)); // values may overtake the large message
      assert.ok(got[0] === 0 && got.slice(1).every((value, i) => value > got[i]), `got ${got}`);
    });
