// The clients on one side of the link. Each command names its cell, and gets one answer.
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { pathToFileURL } from "node:url";
import { WebSocket } from "ws";

/** @type {Map<number, (to: string, bytes: Uint8Array) => unknown>} */
const senders = new Map();
const filler = randomBytes(500_000);
const now = () => Number(process.hrtime.bigint()) / 1e6;
const arrived = () => void process.send?.(now());

/** @param {{ id: number, url: string, checkout?: string, way: string }} cell */
async function open({ id, url, checkout, way }) {
  if (!checkout) {
    const socket = new WebSocket(`${url}/${id}`).on("message", arrived);
    await once(socket, "open");
    senders.set(id, (_, bytes) => socket.send(bytes));
    return "";
  }
  const { connect } = await import(pathToFileURL(`${checkout}/web/dist/hyroute.js`).href);
  const me = await connect(url);
  await me.ready;
  const room = way === "room" ? await me.join(`room-${id}`) : undefined;
  (room ?? me).on("message", arrived);
  senders.set(id, (to, bytes) => (room ? room.broadcast(bytes) : me.send(to, bytes)));
  return me.address;
}

process.on("message", async (/** @type {any} */ { cell, to, size }) => {
  if (!size) return process.send?.(await open(cell));
  const began = now();
  senders.get(cell.id)?.(to, filler.subarray(0, size));
  process.send?.(began);
});
process.on("disconnect", () => process.exit());
