import assert from "node:assert/strict";
import { test } from "node:test";
import { connectionError } from "../../src/transport/connection-errors.ts";
import { nodeUrl } from "../../src/transport/url.ts";

const page = "https://example.org/app/";

test("the usual spellings of a node URL work", () => {
  const cases: [given: string, expected: string, page?: string][] = [
    ["localhost:8080", "ws://localhost:8080/ws"],
    [":8080", "ws://localhost:8080/ws"],
    ["[::1]:8080/", "ws://[::1]:8080/ws"],
    ["10.0.0.1", "ws://10.0.0.1/ws"],
    ["node", "ws://node/ws"],
    ["example.org", "wss://example.org/ws"],
    ["example.org:80", "wss://example.org:80/ws"],
    ["node.example.org:8080/ws", "wss://node.example.org:8080/ws"],
    ["app.localhost:8080", "ws://app.localhost:8080/ws"],
    ["node:8080", "ws://node:8080/ws"],
    ["10.0.0.1:8443", "wss://10.0.0.1:8443/ws"],
    ["example.org:8443/ws/", "wss://example.org:8443/ws"],
    [" HTTPS://example.org/a/ws//?k=1#x\n", "wss://example.org/a/ws?k=1"],
    ["ws://example.org//ws", "ws://example.org/ws"],
    ["ws://example.org/other/", "ws://example.org/other/"],
    ["/ws", "wss://example.org/ws", page],
    ["ws", "wss://example.org/app/ws", page],
    ["//example.com", "wss://example.com/ws", page],
    ["example.com:8080", "wss://example.com:8080/ws", page],
    ["localhost:8080", "ws://localhost:8080/ws", page],
  ];
  for (const [given, expected, base] of cases) assert.equal(nodeUrl(given, base).href, expected, given);
});

test("anything else is a bad option", () => {
  for (const given of ["", "/ws", "ftp://example.org", "localhost:port", "not a url", undefined]) {
    assert.throws(() => nodeUrl(given as string), { code: "bad-option" }, given);
  }
});

test("a TLS server's answer to plain HTTP suggests wss:", () => {
  assert.match(connectionError("ws://a/ws", "unreachable", "Unexpected server response: 400").message, /needs wss:/);
  assert.match(connectionError("wss://a/ws", "unreachable", undefined).message, /--origins/);
});
