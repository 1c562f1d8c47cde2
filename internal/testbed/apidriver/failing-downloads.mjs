// A server for hyroute.wasm whose first answers fail, as on a bad network. A client in Node.js downloads nothing else.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:http";

/**
 * Calls `connect` with the URL of a module whose first downloads fail. Rejects if it resolves without meeting them all.
 * @template T
 * @param {Uint8Array} wasm @param {number} failures @param {(url: string) => Promise<T>} connect
 */
export async function withFailingDownloads(wasm, failures, connect) {
  let requests = 0;
  const server = createServer((_, response) => {
    requests++;
    response.setHeader("connection", "close");
    if (requests > failures) response.writeHead(200, { "content-type": "application/wasm" }).end(wasm);
    else if (requests % 2 === 1) response.writeHead(503).end();
    else response.destroy();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  try {
    const result = await connect(`http://127.0.0.1:${server.address().port}/${randomUUID()}/hyroute.wasm`);
    assert.ok(requests > failures, `${failures} downloads were to fail, but the client made only ${requests}`);
    return result;
  } finally {
    server.close().closeAllConnections();
  }
}
