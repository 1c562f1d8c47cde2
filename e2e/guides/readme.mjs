// The README's first program as the backend of a crowd, in either language.
import assert from "node:assert/strict";
import { isInDoubt } from "./story.mjs";

/**
 * @param {import("./stage.mjs").Stage} stage
 * @param {string[]} command Runs the program, given its name and its peer's.
 * @returns {Promise<import("./story.mjs").Guide>}
 */
export async function greeter(stage, command) {
  await stage.startNode();
  const bob = await stage.start([...command, "bob", "alice"]);
  return {
    pause: 1000,
    start: () => stage.start([...command, "alice", "bob"]),
    serving: /hello alice, this is bob/,
    waiting: /in use by another runtime/,
    mayFailInCrash: isInDoubt,
    async prepare({ me, index }) {
      let count = 0;
      return async () => {
        count++;
        const name = `peer ${index}.${count}`;
        const { value } = await me.request("hyperty://localhost/alice", name);
        assert.equal(value, `hello ${name}, this is alice`);
      };
    },
    check: () => bob.prints(/hello bob, this is alice/),
  };
}
