import { test } from "node:test";
import { greeter } from "./readme.mjs";
import { putToWork } from "./story.mjs";

// Up to 0.9.0 this program was in the README, and PAGES may name such a release.
const pages = ["README.md", "docs/addresses.md"];

test("the README's program in JavaScript, from docs/addresses.md", (t) =>
  putToWork(t, (stage) => {
    stage.write("hello.mjs", stage.block(pages, "js", "me.drain()"));
    return greeter(stage, [process.execPath, "hello.mjs"]);
  }));
