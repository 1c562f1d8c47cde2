// The set-up file for Jest (docs/frameworks.md). Jest cannot `require` ES modules, so this holds the whole package as
// CommonJS, and stands in for each entry point. Nothing is evaluated until a test asks for it.
const { jest } = require("@jest/globals");
const { webcrypto } = require("node:crypto");
const { ReadableStream, WritableStream } = require("node:stream/web");
const { TextDecoder, TextEncoder } = require("node:util");

// What jsdom lacks.
for (const [name, value] of Object.entries({ ReadableStream, WritableStream, TextDecoder, TextEncoder })) {
  if (!(name in globalThis)) Object.assign(globalThis, { [name]: value });
}
if (!crypto.subtle) Object.assign(crypto, { subtle: webcrypto.subtle });

jest.doMock("hyroute", () => require("./main.ts"));
jest.doMock("hyroute/node", () => require("./index.ts"));
jest.doMock("hyroute/react", () => require("../adapters/react/index.ts"));
jest.doMock("hyroute/yjs", () => require("../adapters/yjs/index.ts"));
jest.doMock("hyroute/yjs/preload", () => require("../adapters/yjs-preload/index.ts"));
jest.doMock("hyroute/yjs/react", () => require("../adapters/yjs-react/index.ts"));
