// The JavaScript counterpart of router.go.
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { Link } from "./link.mjs";

/** @type {string[]} */
const missed = [];
// An error in one of a test's `after` hooks would skip the later ones, which stop its processes.
process.on("exit", () => {
  if (missed.length === 0) return;
  console.error(`A router was to cut or forget connections, but had none, in: ${missed.join("; ")}`);
  process.exitCode = 1;
});

/**
 * Forwards TCP to a loopback port until the test ends. `cut` ends the connections, and `forget` drops them as a NAT
 * does: neither end is told. While `up` is false it takes no new ones. `uplink` and `downlink` can be slowed down.
 * A test that cuts or forgets, and never hits a connection, fails.
 * @param {Pick<import("node:test").TestContext, "name" | "after">} t
 * @param {number | string} port
 */
export async function startRouter(t, port) {
  /** @type {import("node:net").Socket[]} */
  const sockets = [];
  let generation = 0;
  let faults = 0;
  let struck = 0;
  const countFault = () => {
    faults++;
    struck += sockets.filter((socket) => !socket.destroyed).length;
  };
  const destroyAll = () => {
    for (const socket of sockets.splice(0)) socket.destroy();
  };
  const server = createServer({ noDelay: true }, (client) => {
    if (!router.up) return client.destroy();
    const [upstream, own] = [connect(Number(port), "127.0.0.1").setNoDelay(), generation];
    for (const [from, to, link] of [
      [client, upstream, router.uplink],
      [upstream, client, router.downlink],
    ]) {
      sockets.push(from.on("error", () => own === generation && to.destroy()));
      link.carry(from, to, () => own === generation);
    }
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const router = {
    address: `127.0.0.1:${server.address().port}`,
    up: true,
    uplink: new Link(),
    downlink: new Link(),
    forget() {
      countFault();
      generation++;
    },
    cut() {
      countFault();
      destroyAll();
    },
  };
  t.after(() => {
    destroyAll();
    server.close();
    if (faults > 0 && struck === 0) missed.push(t.name);
  });
  return router;
}
