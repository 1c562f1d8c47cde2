// host/internal/layer/flow_test.go has the same cases.
import assert from "node:assert/strict";
import { test } from "node:test";
import { deferred } from "../../src/base/async.ts";
import type { Incoming, Outgoing } from "../../src/layers/port.ts";
import { Sequence } from "../../src/layers/sequence.ts";
import { flushLimit } from "../../src/layers/waiting.ts";
import { FakePort, idle } from "../layers/fake-port.ts";

const [lane1, lane2] = ["hyroute.upload-1", "hyroute.upload-2"];

/** Records what is sent. Its socket always moves a backlog. */
class BusyPort extends FakePort {
  readonly sent: (Outgoing & { resolve(): void; reject(error: Error): void })[] = [];

  constructor() {
    super(() => undefined);
    this.link.movingUntil = Infinity;
  }

  get lanes(): string[] {
    return this.sent.map(({ lane }) => lane ?? "");
  }

  override request(message: Outgoing): Promise<Incoming> {
    const { promise, resolve, reject } = deferred<Incoming>();
    this.sent.push({ ...message, resolve: () => resolve({} as Incoming), reject });
    return promise;
  }
}

function post(sequence: Sequence, size: number, options?: Partial<Outgoing>): void {
  const message = { from: "", to: "hyperty://d/destinations/rooms", value: new Uint8Array(size), relayOnly: true };
  sequence.request({ ...message, ...options }).catch(() => undefined);
}

test("a sequence changes its lane only behind what has left", async () => {
  const port = new BusyPort();
  const sequence = new Sequence(port);
  for (const size of [10, 20_000, 10]) post(sequence, size);
  assert.deepEqual(port.lanes, [""]);
  port.sent[0]!.left!(true);
  assert.deepEqual(port.lanes, ["", lane1, lane1]);
  for (const message of port.sent) message.resolve();
  await idle();
  post(sequence, 10);
  assert.deepEqual(port.lanes, ["", lane1, lane1, ""]);
});

test("sequences share the default lane up to a limit", () => {
  const port = new BusyPort();
  for (const size of [500, 500, 500, 500, 300]) post(new Sequence(port), size);
  assert.deepEqual(port.lanes, ["", "", lane1, lane2, ""]);
});

test("a held request reaches the port at its deadline or signal, to fail there", async () => {
  const port = new BusyPort();
  const sequence = new Sequence(port);
  const abort = new AbortController();
  post(sequence, 10);
  post(sequence, 20_000, { fixed: true, deadline: 1000 });
  await port.advance(1000);
  assert.equal(port.sent[1]?.deadline, 1);
  post(sequence, 20_000, { signal: abort.signal });
  assert.equal(port.sent.length, 2);
  abort.abort();
  assert.equal(port.sent.length, 3);
});

test("retries buy a flush no time", async () => {
  const port = new BusyPort();
  let over = false;
  void flushLimit(port).over.then(() => {
    over = true;
  });
  for (let i = 0; i < 3; i++) {
    post(new Sequence(port), 20_000);
    await port.advance(60_000);
    assert.equal(over, false);
    port.sent[i]!.reject(new Error("refused"));
    await idle();
  }
  await port.advance(10_000);
  assert.equal(over, true);
});
