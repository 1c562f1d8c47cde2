// A long link between a browser and servers on loopback.
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { Link } from "../../internal/testbed/link.mjs";

/** All connections share the link. Each takes a round trip to open, as with TCP. There is no TLS or slow start. */
export class DistantLink {
  #uplink = new Link();
  #downlink = new Link();
  #roundTrip;
  /** @type {(() => unknown)[]} */
  #closers = [];

  /** @param {{ roundTrip: number, megabits: number }} shape */
  constructor({ roundTrip, megabits }) {
    this.#roundTrip = roundTrip;
    for (const link of [this.#uplink, this.#downlink]) {
      link.delay = roundTrip / 2;
      link.rate = (megabits * 1e6) / 8;
    }
  }

  /** Returns a URL with a new port, which leads to `url` through the link. @param {string} url */
  async to(url) {
    const near = new URL(url);
    const port = Number(near.port);
    const server = createServer({ noDelay: true }, (client) => this.#forward(client, port));
    await once(server.listen(0, "127.0.0.1"), "listening");
    this.#closers.push(() => server.close());
    near.host = `127.0.0.1:${server.address().port}`;
    return near.href;
  }

  close() {
    for (const close of this.#closers) close();
  }

  /** @param {import("node:net").Socket} client @param {number} port */
  async #forward(client, port) {
    const server = connect({ port, host: "127.0.0.1", noDelay: true });
    const destroy = () => {
      client.destroy();
      server.destroy();
    };
    this.#closers.push(destroy);
    client.on("error", destroy);
    server.on("error", destroy);
    await sleep(this.#roundTrip);
    this.#uplink.carry(client, server, () => true);
    this.#downlink.carry(server, client, () => true);
  }
}
