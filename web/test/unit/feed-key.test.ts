// How long a room member keeps the key of its feed on the socket.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Rooms } from "../../src/layers/rooms/room.ts";
import { FakePort, idle } from "../layers/fake-port.ts";
import { build } from "../layers/patterns.ts";

const hour = 3_600_000;
const service = "hyperty://example.com/destinations/rooms";

/** A port with a socket, whose node accepts every request. */
class SocketPort extends FakePort {
  readonly openFeeds = new Set<number>();
  /** The field `socket` of the latest request. */
  socket: string | undefined;
  #index = 0;

  constructor() {
    super(({ value, answer }) => {
      this.socket = (value as { socket?: string }).socket;
      answer?.({ json: {} });
    });
  }

  feedMode(): "encrypted" {
    return "encrypted";
  }

  listenToFeed(feed: number): () => void {
    this.openFeeds.add(feed);
    return () => this.openFeeds.delete(feed);
  }

  /** Delivers a welcome with the key of that feed. */
  async welcome(feed: number): Promise<void> {
    const events = [{ type: "welcome", number: 1, feed, key: "00".repeat(16) }, { type: "ready" }];
    const records = events.flatMap((json) => [0, { sized: [{ json }] }]);
    const value = new Uint8Array(build([9, this.#index, ...records]));
    this.#index++;
    const [to, receive] = [...this.endpoints][0]!;
    receive!({ from: service, to, value, user: undefined, path: "relay", code: 0, peer: undefined }, () => {});
    await idle();
  }
}

test("a member deletes a key after two hours, and asks for the socket again once it has a new one", async () => {
  const port = new SocketPort();
  const joined = new Rooms(port).join("r", {});
  await idle();
  await port.welcome(1);
  await joined;
  await port.advance(hour);
  await port.welcome(2);
  await port.advance(2 * hour - 1);
  assert.deepEqual([[...port.openFeeds], port.socket], [[2], "encrypted"]);

  await port.advance(1);
  assert.deepEqual([[...port.openFeeds], port.socket], [[], undefined]);

  await port.welcome(3);
  await port.advance(3000);
  assert.deepEqual([[...port.openFeeds], port.socket], [[3], "encrypted"]);
});
