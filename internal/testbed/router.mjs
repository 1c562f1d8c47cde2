// The JavaScript counterpart of router.go.
import { once } from "node:events";
import { connect, createServer } from "node:net";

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
 * does: neither end is told. While `up` is false it takes no new ones. `rate` limits downloads, in bytes a second.
 * A test that cuts or forgets, and never hits a connection, fails.
 * @param {import("node:test").TestContext} t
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
  const server = createServer((client) => {
    if (!router.up) return client.destroy();
    const [upstream, own] = [connect(Number(port), "127.0.0.1"), generation];
    for (const [from, to] of [
      [client, upstream],
      [upstream, client],
    ]) {
      sockets.push(from.on("error", () => own === generation && to.destroy()));
      from.on("end", () => own === generation && to.end());
      from.on("data", (data) => {
        if (own !== generation) return;
        if (to === upstream || router.rate === Infinity) return void to.write(data);
        from.pause();
        setTimeout(() => to.write(data, () => from.resume()), (1000 * data.length) / router.rate);
      });
    }
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const router = {
    address: `127.0.0.1:${server.address().port}`,
    up: true,
    rate: Infinity,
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
