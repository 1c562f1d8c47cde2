// Each cell has its own sockets. Only one message is on the link at a time.
import { fork } from "node:child_process";
import { once } from "node:events";
import { resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { WebSocketServer } from "ws";
import { freePort, Node } from "../../internal/testbed/launcher.mjs";

/** @typedef {{ id: number, url: string, checkout?: string, way: string, size: number }} Cell */

const [host, namespace = "", ...checkouts] = process.argv.slice(2);
const end = new URL("end.mjs", import.meta.url);
const near = fork(end);
const far = fork(end, { execPath: "ip", execArgv: ["netns", "exec", namespace, process.execPath] });

/** @param {import("node:child_process").ChildProcess} side @param {object} command */
async function ask(side, command) {
  side.send(command);
  const [answer] = await once(side, "message");
  return answer;
}

/** Starts a server that passes each message to the other socket with the same path. */
async function startBare() {
  const port = await freePort();
  const waiting = new Map();
  new WebSocketServer({ host, port }).on("connection", (socket, { url }) => {
    const other = waiting.get(url);
    waiting.set(url, socket);
    if (!other) return;
    socket.on("message", (data) => other.send(data));
    other.on("message", (/** @type {Buffer} */ data) => socket.send(data));
  });
  return { url: `ws://${host}:${port}` };
}

/** @param {string} checkout */
async function startNode(checkout) {
  const listen = `${host}:${await freePort()}`;
  const env = { ...process.env, HYROUTE_ANONYMOUS: "true" }; // not a flag, which a release that is compared may lack
  await new Node(["--no-web", "--listen", listen], { program: `${checkout}/bin/hyroute`, env }).start();
  return { url: `ws://${listen}/ws`, checkout };
}

/** Connects a cell, and returns a function that times a message after a pause. @param {Cell} cell */
async function open(cell) {
  const [sender, receiver] = cell.way === "up" ? [far, near] : [near, far];
  const to = await ask(receiver, { cell });
  await ask(sender, { cell });
  let last = 0;
  const time = async (/** @type {number} */ pause, size = cell.size) => {
    await sleep(Math.max(last + pause - performance.now(), 100));
    const [began, [arrived]] = await Promise.all([ask(sender, { cell, to, size }), once(receiver, "message")]);
    last = performance.now();
    return Math.round(arrived - began);
  };
  await time(0, 10); // the lookup and the keys are not the link's cost
  return time;
}

const servers = await Promise.all([startBare(), ...checkouts.map((checkout) => startNode(resolve(checkout)))]);
const rows = [];
let id = 0;
for (const size of [60_000, 500_000]) {
  for (const way of ["up", "down", "room"]) {
    const timers = [];
    for (const server of servers) {
      id++;
      timers.push(await open({ ...server, id, way, size }));
    }
    const columns = [`${size / 1000} kB, ${way}`, await column(timers, 1000), await column(timers, 5000)];
    rows.push({ timers, columns });
  }
}
console.log(
  `ms for: ws / ${checkouts.join(" / ")}\n\n| Message | New socket | After 5 s | After 60 s |\n|---|---|---|---|`,
);
for (const { timers, columns } of rows) console.log(`| ${columns.join(" | ")} | ${await column(timers, 60_000)} |`);
process.exit();

/** @param {((pause: number) => Promise<number>)[]} timers @param {number} pause */
async function column(timers, pause) {
  const times = [];
  for (const time of timers) times.push(await time(pause));
  return times.join(" / ");
}
