import assert from "node:assert/strict";
import { test } from "node:test";
import { runInNewContext } from "node:vm";
import { capture } from "../../src/base/capture.ts";
import { copyState } from "../../src/layers/rooms/arguments.ts";

class Secret {
  #key = 1;
  get key(): number {
    return this.#key;
  }
}

const parts = [() => 1, Symbol("s"), /x/, new WeakMap(), Promise.resolve(), new Secret()];

test("a part that cannot travel is left out as by JSON.stringify, with one warning for each field", (t) => {
  const warn = t.mock.method(console, "warn", () => undefined);
  for (const [i, part] of parts.entries()) {
    for (const value of [{ id: 1, [`field${i}`]: part }, { [`list${i}`]: [part] }, { [`list${i}`]: [0, part] }]) {
      assert.deepEqual(capture(value).value, JSON.parse(JSON.stringify(value)));
    }
  }
  assert.deepEqual(
    warn.mock.calls.map((call) => /value\.(\w+)/.exec(call.arguments[0])?.[1]),
    parts.flatMap((_, i) => [`field${i}`, `list${i}`]),
  );
  for (let i = 0; i < 100; i++) capture({ [`user${i}`]: () => 1 });
  assert.equal(warn.mock.callCount(), 16);
});

test("a nested error keeps its name, its message and its own fields, also in a member's state", (t) => {
  const warn = t.mock.method(console, "warn", () => undefined);
  const errors = [
    Object.assign(new RangeError("a", { cause: "private" }), { code: 7 }),
    new DOMException("b", "AbortError"),
    runInNewContext("new TypeError('c')"),
  ];
  const expected = [
    { name: "RangeError", message: "a", code: 7 },
    { name: "AbortError", message: "b" },
    { name: "TypeError", message: "c" },
  ];
  assert.deepEqual([capture(errors).value, copyState(errors)], [expected, expected]);
  assert.equal(warn.mock.callCount(), 0);
});

test("a value of which nothing would arrive is refused", () => {
  for (const part of [...parts, new Error("x")]) assert.throws(() => capture(part), { code: "unsupported-payload" });
});
