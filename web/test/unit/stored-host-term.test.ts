// The objects' fixtures cannot show this, since their node restarts and then names the host anew.
import assert from "node:assert/strict";
import { test } from "node:test";
import { HostTerm } from "../../src/layers/rooms/host-term.ts";

test("a host's term is read from the slots in which objects of 0.8.0 and 0.9.0 have stored it", () => {
  const term = new HostTerm();
  term.restore([true, 3, 2, 4, 6, 8]);
  assert.deepEqual([term.number, term.serial, term.outdated], [3, 2, true]);
  assert.deepEqual(term.save(), [true, 3, 2, 4, 6, 8]);
});
