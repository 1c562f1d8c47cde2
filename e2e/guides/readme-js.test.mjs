import { test } from "node:test";
import { greeter } from "./readme.mjs";
import { putToWork } from "./story.mjs";

test("README.md in JavaScript", (t) =>
  putToWork(t, (stage) => {
    stage.write("hello.mjs", stage.block("README.md", "js", "me.drain()"));
    return greeter(stage, [process.execPath, "hello.mjs"]);
  }));
