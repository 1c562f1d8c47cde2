// A real Firefox, by the driver of the end-to-end runs. It needs `make test-tools`.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { root } from "../corpus.mjs";

/** Starts Firefox with a profile of its own. Its pages have what these tests use of Playwright's. */
export function firefox() {
  const driver = spawn(join(root, "bin/firefox-visit"), { cwd: root, stdio: ["pipe", "pipe", "inherit"] });
  const ended = once(driver, "exit");
  const lines = createInterface({ input: driver.stdout })[Symbol.asyncIterator]();
  let tabs = 0;
  let before = Promise.resolve();
  /** One step after the other: an answer says not whose it is. */
  const step = (what) => {
    const answer = before.then(async () => {
      driver.stdin.write(`${JSON.stringify(what)}\n`);
      const { value: line, done } = await lines.next();
      if (done) throw new Error("Firefox's driver ended");
      const { value, error } = JSON.parse(line);
      if (error) throw new Error(error);
      return value;
    });
    before = answer.catch(() => undefined);
    return answer;
  };
  return {
    async open(url) {
      const tab = String(++tabs);
      const page = {
        goto: (to) => step({ tab, open: to }),
        evaluate: (fn, argument) => step({ tab, eval: `Promise.resolve((${fn})(${JSON.stringify(argument)})).then((value) => value ?? null)` }),
        close: () => step({ tab, close: true }),
      };
      await page.goto(url);
      return page;
    },
    async close() {
      driver.stdin.end();
      await ended;
    },
  };
}
