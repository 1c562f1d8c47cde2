// Builds the edge route of docs/frameworks.md with Next.js, and has it send a request that must be encrypted.
import assert from "node:assert/strict";
import { test } from "node:test";
import { freePort, Node } from "../../internal/testbed/launcher.mjs";
import { long } from "../../internal/testbed/tier.mjs";
import { connect } from "../../web/dist/hyroute-node.js";
import { projectWith } from "./guides.mjs";
import { recipe, run, start, writeFiles } from "./workspace.mjs";

const next = ["env", "NEXT_TELEMETRY_DISABLED=1", "node_modules/.bin/next"];

test("an edge route of Next.js sends a request", { ...long, timeout: 900_000 }, async (t) => {
  const project = await projectWith("edge-route", ["next@16.5.3", "react@19.3.1", "react-dom@19.3.1"]);
  const address = `127.0.0.1:${await freePort()}`;
  const url = `ws://${address}/ws`;
  const node = await new Node(["--listen", address]).start();
  t.after(() => node.stop());
  const doubler = await connect(url, { name: "doubler", encryption: "require" });
  t.after(() => doubler.close());
  doubler.on("message", (message) => message.reply(2 * message.value));
  await doubler.ready;
  writeFiles(project, {
    "app/double/route.js": recipe("An edge route cannot compile", url),
    "package.json": "{}", // with the type "module", Next.js cannot build any edge route with webpack
  });

  for (const bundler of ["--turbopack", "--webpack"]) {
    await t.test(bundler, async (t) => {
      const port = await freePort();
      await run(project, [...next, "build", bundler]);
      await start(t, project, [...next, "start", "--hostname", "127.0.0.1", "--port", `${port}`])(/Ready/);
      for (const number of [21, 4]) {
        const response = await fetch(`http://127.0.0.1:${port}/double`, { method: "POST", body: `${number}` });
        assert.equal(await response.text(), `${2 * number}`);
      }
    });
  }
});
