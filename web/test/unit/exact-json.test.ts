import assert from "node:assert/strict";
import { test } from "node:test";
import { parseJson, rewriteJson, writeJson } from "../../src/base/exact-json.ts";

test("an integer that a number would round is read as a BigInt", () => {
  const cases: [string, unknown][] = [
    ["1234567890123456789", 1234567890123456789n],
    ["[9007199254740991,9007199254740992,\n-9007199254740993]", [2 ** 53 - 1, 2n ** 53n, -(2n ** 53n) - 1n]],
    ["[1e20,100000000000000000000.0,10000000000000000000E1,0.10000000000000000000]", [1e20, 1e20, 1e20, 0.1]],
    [String.raw`["\\",10000000000000000,"\" 10000000000000000"]`, ["\\", 10n ** 16n, '" 10000000000000000']],
    ['{"a":"1","a":10000000000000000,"b":[null,{"c":"2"}]}', { a: 10n ** 16n, b: [null, { c: "2" }] }],
    ['{"__proto__":10000000000000000}', { ["__proto__"]: 10n ** 16n }],
  ];
  for (const [text, value] of cases) assert.deepEqual(parseJson(text), value);
  assert.ok(parseJson(`${"[".repeat(50_000)}10000000000000000${"]".repeat(50_000)}`));
});

test("such an integer is found at any place", () => {
  for (let length = 0; length < 50; length++) {
    for (const text of ["x".repeat(length), "1".repeat(length)]) {
      assert.deepEqual(parseJson(`["${text}",9007199254740993]`), [text, 9007199254740993n]);
    }
    assert.equal(parseJson(`${" ".repeat(length)}9007199254740993`), 9007199254740993n);
  }
});

test("invalid JSON and an endless integer are refused", () => {
  for (const text of ["{ 10000000000000000:1}", "010000000000000000"])
    assert.throws(() => parseJson(text), SyntaxError);
  assert.throws(() => parseJson("1".repeat(4097)), RangeError);
});

test("a written number is read as a number", () => {
  const value = { list: [1e20, -(2 ** 60), 2 ** 53, 1e21, 0.1 + 0.2], " 10000000000000000": " 10000000000000000" };
  assert.deepEqual(parseJson(writeJson(value)), value);
  assert.equal(writeJson([2 ** 53 - 1, 1e20]), "[9007199254740991,100000000000000000000.0]");
});

test("what was parsed is written again without loss", () => {
  const value = { id: -(2n ** 70n), list: [1e20, null, 'a "text"', { 2: 2n ** 53n }], empty: {} };
  assert.deepEqual(parseJson(rewriteJson(value)), value);
});
