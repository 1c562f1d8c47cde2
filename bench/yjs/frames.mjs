// A proxy that counts the WebSocket frames and the TCP payload of both directions.
import { once } from "node:events";
import { connect, createServer } from "node:net";

/** The size of the frame at the start (RFC 6455, 5.2), or Infinity if that is not known yet. @param {Buffer} bytes */
function frameSize(bytes) {
  const length = bytes[1] & 127;
  const header = 2 + (length === 126 ? 2 : length === 127 ? 8 : 0) + (bytes[1] & 128 ? 4 : 0);
  if (bytes.length < header) return Infinity;
  return header + (length === 126 ? bytes.readUInt16BE(2) : length === 127 ? Number(bytes.readBigUInt64BE(2)) : length);
}

/** @param {import("node:net").Socket} socket @param {{ frames: number, bytes: number }} total */
function count(socket, total) {
  let rest = Buffer.alloc(0);
  let upgraded = false;
  socket.on("data", (data) => {
    total.bytes += data.length;
    rest = Buffer.concat([rest, data]);
    if (!upgraded) {
      const end = rest.indexOf("\r\n\r\n");
      if (end < 0) return;
      upgraded = true;
      rest = rest.subarray(end + 4);
    }
    for (; frameSize(rest) <= rest.length; total.frames++) rest = rest.subarray(frameSize(rest));
  });
}

/** Returns a `url` that leads to a server on loopback, and the `total` so far. @param {string} target */
export async function countFrames(target) {
  const url = new URL(target);
  const port = Number(url.port);
  const total = { frames: 0, bytes: 0 };
  const proxy = createServer({ noDelay: true }, (client) => {
    const server = connect({ port, host: "127.0.0.1", noDelay: true });
    client.on("error", () => server.destroy()).pipe(server);
    server.on("error", () => client.destroy()).pipe(client);
    count(client, total);
    count(server, total);
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  url.host = `127.0.0.1:${proxy.address().port}`;
  return { url: url.href, total, close: () => proxy.close() };
}
