import assert from "node:assert/strict";
import { test } from "node:test";
import { runInNewContext } from "node:vm";
import WebSocket from "ws";
import { collect, sharedNode } from "./clients.mjs";

const node = sharedNode();
let names = 0;

// Each returns a function that sends a value to `receive`.
const routes = {
  send(a, b, receive) {
    b.on("message", receive);
    return (value) => a.send(b.address, value);
  },
  local: (a, _, receive) => routes.send(a, a, receive),
  request(a, b, receive) {
    b.on("message", (m) => m.reply(m.value).catch(() => {}));
    return (value) => a.request(b.address, value).then(receive);
  },
  async queue(a, b, receive) {
    const name = `values-${++names}`;
    await b.queue(name).consume(receive);
    return a.queue(name).send;
  },
  async topic(a, b, receive) {
    const name = `values-${++names}`;
    await b.topic(name).subscribe(receive);
    return a.topic(name).publish;
  },
};

const intact = [
  "\ufeffwith a BOM",
  new Map([
    ["z", 1],
    ["a", new Set([2n, undefined])],
    [{ key: 1 }, new Map()],
  ]),
  [0n, -1n, 2n ** 70n, -(2n ** 64n) - 1n],
  { nested: { bytes: Uint8Array.of(1, 2), text: "\ufeffx" } },
  Uint8Array.of(1, 2, 3).buffer,
  new DataView(Uint8Array.of(7).buffer),
  Float64Array.of(1, 2.5, 3).subarray(1),
  BigInt64Array.of(-5n),
  { numbers: [1e20, -(2 ** 60), 2 ** 53, 1e21], text: " 100000000000000000000" },
  2 ** 60,
  [NaN, -Infinity, -0, 2 ** 60, 0.1],
  ...[Int8Array, Uint8ClampedArray, Int16Array, Uint16Array, Int32Array, Uint32Array, Float32Array].map((type) =>
    type.of(1, 100),
  ),
  { ["__proto__"]: { admin: 1n } },
];
const converted = [
  ['Say "hi" \ud83d', 'Say "hi" \ufffd'],
  [
    { at: new Date(0), gone: undefined, list: [undefined] },
    { at: "1970-01-01T00:00:00.000Z", list: [null] },
  ],
  [
    { custom: { toJSON: (key) => key }, buffer: Buffer.from([1]) },
    { custom: "custom", buffer: Uint8Array.of(1) },
  ],
  [runInNewContext("({ set: new Set([1]), empty: {} })"), { set: new Set([1]), empty: {} }],
  [
    { id: 1n, method() {}, list: [Symbol()], error: new Error("x") },
    { id: 1n, list: [null], error: { name: "Error", message: "x" } },
  ],
];

for (const [name, route] of Object.entries(routes)) {
  const connect = async (t, received) => route(await node.join(t), await node.join(t), (m) => received.add(m.value));

  test(`${name}: values are captured at the call and stay in order around a File`, async (t) => {
    const received = collect(10);
    const send = await connect(t, received);
    const [job, bytes, map] = [{}, Buffer.alloc(1), new Map()];
    const sends = [
      send({ file: new File(["abc"], "a.txt", { type: "text/plain", lastModified: 5 }), blob: new Blob(["d"]), bytes }),
    ];
    for (const n of [1, 2, 3]) {
      job.n = bytes[0] = n;
      sends.push(send(job), send(bytes), send(map.set("n", n)));
    }
    await Promise.all(sends);
    const [{ file, blob, bytes: first }, ...rest] = await received;
    assert.deepEqual(
      [await file.text(), file.name, file.type, file.lastModified, await blob.text(), first[0]],
      ["abc", "a.txt", "text/plain", 5, "d", 0],
    );
    assert.deepEqual(
      rest,
      [1, 2, 3].flatMap((n) => [{ n }, Uint8Array.of(n), new Map([["n", n]])]),
    );
  });

  test(`${name}: values arrive intact, or are rejected with the field's name`, async (t) => {
    const cases = [...intact.map((value) => [value, value]), ...converted];
    const received = collect(cases.length);
    const send = await connect(t, received);
    const circular = { a: [0, {}] };
    circular.a[1].b = circular;
    for (const value of [circular, { a: [0n, { b: "\ud800" }] }]) {
      await assert.rejects(send(value), { code: "unsupported-payload", message: /value\.a\[1\]\.b:/ });
    }
    for (const value of [() => 1, /x/, new Error("x"), Promise.resolve()]) {
      await assert.rejects(send(value), { code: "unsupported-payload", message: /cannot send value:/ });
    }
    for (const [value] of cases) await send(value);
    assert.deepEqual(
      await received,
      cases.map(([, expected]) => expected),
    );
    assert.deepEqual([...(await received)[1].keys()], [...intact[1].keys()]);
  });
}

test("a Blob sent just before its endpoint closes still leaves", async (t) => {
  const me = await node.join(t);
  me.on("message", () => {});
  const brief = me.register("brief");
  const sent = brief.send(me.address, new Blob(["x"]));
  brief.close();
  assert.equal((await sent).outcome, "delivered");
});

test("a Blob that is never read expires and frees the messages behind it", async (t) => {
  const me = await node.join(t);
  me.on("message", () => {});
  const stuck = Object.assign(new Blob(["x"]), { arrayBuffer: () => new Promise(() => {}) });
  for (const send of [(...rest) => me.send(me.address, ...rest), me.queue("stuck").send]) {
    await Promise.all([assert.rejects(send(stuck, { deadline: 50 }), { code: "expired", maybe: false }), send("next")]);
  }
});

test("a member's state keeps the digits of a large integer", async (t) => {
  const id = "1234567890123456789";
  // It takes the quotes away, as a Go member with an int64 has none.
  class Unquoting extends WebSocket {
    send(data) {
      if (typeof data === "string") return super.send(data);
      super.send(Buffer.from(Buffer.from(data).toString("latin1").replace(`"${id}"`, ` ${id} `), "latin1"));
    }
  }
  const backend = await node.join(t, { WebSocket: Unquoting, encryption: "off" });
  await backend.join("large-state", { state: { id, size: 1e20 } });
  const room = await (await node.join(t)).join("large-state");
  assert.deepEqual(room.others[0].state, { id: BigInt(id), size: 1e20 });
});
