// Each peer asks the page's backend, and follows the answer with the page's `watch`.
import assert from "node:assert/strict";
import { setMaxListeners } from "node:events";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import { isInDoubt, putToWork } from "./story.mjs";

const page = "docs/streaming-an-answer.md";
// An accepted question whose backend crashes may never get an answer. Its peer waits this long after the crash.
const patience = 15_000;

// The page leaves the model to its reader. This one repeats the prompt, word by word.
const model = `
async function* model(prompt) {
  for (const word of prompt.split(/(?<= )/)) yield await new Promise((resolve) => setTimeout(resolve, 50, word));
}
`;

test(page, (t) =>
  putToWork(t, async (stage) => {
    const [functions] = stage.block(page, "js", "function produce").split(/^const backend =/m);
    const backend = stage.block(page, "js", '"assistant"');
    stage.write("assistant.mjs", `${functions}${model}${backend}console.log("started");\n`);
    const { watch } = await import(pathToFileURL(stage.write("answers.mjs", functions)).href);
    await stage.startNode(["--data", "data"]);

    let crashed;
    async function start() {
      const own = new AbortController();
      setMaxListeners(0, own.signal);
      crashed = own.signal;
      const run = await stage.start([process.execPath, "assistant.mjs"]);
      run.child.on("exit", (_, signal) => {
        if (signal === "SIGKILL") setTimeout(() => own.abort(), patience).unref();
      });
      return run;
    }

    async function follow(me, answer, prompt) {
      const room = await me.join(answer);
      let shown = "";
      const end = await watch(room, (text) => {
        shown = text;
      });
      await room.leave();
      assert.ok(prompt.startsWith(shown), `"${shown}" is not how "${prompt}" begins`);
      if (end === "interrupted") throw new Error(end);
      assert.deepEqual([end, shown], ["done", prompt]);
    }

    const requests = [];
    async function ask({ me, kind }, room, prompt) {
      const log = await room.openLog({ live: false });
      const signal = crashed;
      const began = performance.now();
      await me.request("hyperty://localhost/assistant", { conversation: room.name, prompt });
      if (kind === "usual") requests.push({ began, ended: performance.now() });
      for await (const { type, value } of log.read({ signal })) {
        if (type !== "entry") continue;
        if (value.end) return assert.deepEqual([value.end, value.text], ["done", prompt]);
        await follow(me, value.answer, prompt);
      }
      throw new Error("unanswered");
    }

    async function prepare(peer) {
      const { me, index } = peer;
      let count = 0;
      return async () => {
        count++;
        const room = await me.join(`conversation.${index}.${count}`);
        try {
          await ask(peer, room, `question ${index} ${count}`);
        } finally {
          await room.leave();
        }
      };
    }

    return {
      pause: 8000,
      start,
      serving: /^started$/m,
      mayFailInCrash: (error) => isInDoubt(error) || ["interrupted", "unanswered"].includes(error.message),
      prepare,
      requests,
    };
  }),
);
