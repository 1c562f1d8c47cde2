import { fromUtf8 } from "../base/bytes.ts";
import type { SocketData } from "./socket-state.ts";

const marker = 0;
const textOpcode = 1;
const headerSize = 5;

/** Splits what the node packed into one WebSocket message (docs/internals/worker-protocol.md). */
export function* splitBatch(data: SocketData): Generator<SocketData> {
  if (typeof data === "string" || new Uint8Array(data)[0] !== marker) return yield data;
  const view = new DataView(data);
  for (let at = 1; at < data.byteLength;) {
    const end = at + headerSize + view.getUint32(at + 1);
    const part = data.slice(at + headerSize, end);
    yield view.getUint8(at) === textOpcode ? (fromUtf8(new Uint8Array(part)) ?? "") : part;
    at = end;
  }
}
