// Chooses ports that stay free while their node is down.
import { randomInt } from "node:crypto";
import { createSocket, type Socket } from "node:dgram";
import { once } from "node:events";
import { createServer } from "node:net";

// Below the range from which systems assign ports, so that no outgoing connection takes one.
const lowestPort = 20_000;
const highestPort = 32_000;
const attempts = 100;
const listenerFlag = /^--(listen|stomp|mqtt|amqp|metrics)=.*:(\d+)$/;

/** The TCP ports of one node. Holding the UDP port of the same number keeps other callers of startNode off each. */
export class PortReservations {
  /** The ports by the name of their flag. */
  readonly ports: Record<string, number> = {};
  readonly #locks: Socket[] = [];

  /** Returns the flags, with a free port in place of each listener's port 0. */
  async assign(flags: readonly string[]): Promise<string[]> {
    const assigned = [...flags];
    for (const [index, argument] of flags.entries()) {
      const flag = argument.startsWith("--") ? argument : `${flags[index - 1]}=${argument}`;
      const [, name, given] = listenerFlag.exec(flag) ?? [];
      if (!name) continue;
      const port = given === "0" ? await this.#reserve() : Number(given);
      this.ports[name] = port;
      assigned[index] = argument.replace(/\d+$/, String(port));
    }
    return assigned;
  }

  release(): void {
    for (const lock of this.#locks.splice(0)) lock.close();
  }

  async #reserve(): Promise<number> {
    let cause: unknown;
    for (let attempt = 0; attempt < attempts; attempt++) {
      const port = randomInt(lowestPort, highestPort);
      const lock = createSocket("udp4");
      try {
        await once(lock.bind({ port, address: "127.0.0.1", exclusive: true }), "listening");
        await checkFree(port);
        lock.unref();
        this.#locks.push(lock);
        return port;
      } catch (error) {
        lock.close();
        cause = error;
      }
    }
    throw new Error(`startNode: found no free port from ${lowestPort} to ${highestPort} (${cause})`, { cause });
  }
}

async function checkFree(port: number): Promise<void> {
  const server = createServer((socket) => socket.destroy());
  await once(server.listen({ port, host: "127.0.0.1", exclusive: true }), "listening");
  await once(server.close(), "close");
}
