// Rooms against a real node, and the examples of docs/rooms.md.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";
import { startRouter } from "../../../internal/testbed/router.mjs";
import { until } from "../../../internal/testbed/until.mjs";
import { root } from "../corpus.mjs";
import { collect, open, sharedNode } from "./clients.mjs";
import { freePort, startNode } from "./message-node.mjs";

const node = sharedNode();
const run = promisify(execFile);
const routes = Object.entries({ direct: 16, node: 0 });

/** The next `count` events with these names, as text. A member's state is its name. */
function next(room, count, names = ["message", "leave", "state", "gap"]) {
  const events = collect(count);
  const describe = (name, event) =>
    name === "message"
      ? `${event.member.state}: ${event.value}`
      : `${event.reason ?? name} ${event.state ?? ""}`.trim();
  const stops = names.map((name) => room.on(name, (event) => events.add(describe(name, event))));
  return events.finally(() => stops.map((stop) => stop()));
}

/** Members of a room named after the test, once they all know each other. */
async function members(t, names, directLimit, connect = () => node.join(t)) {
  const rooms = [];
  for (const state of names) rooms.push(await (await connect(state)).join(t.name, { state, directLimit }));
  await Promise.all(rooms.map((room) => until(room, "change", () => room.members.length === names.length)));
  return rooms;
}

/** A node of the test's own. */
async function ownNode(t, grace) {
  const port = await freePort();
  const start = () => startNode(port, "localhost", ["--room-grace", grace]);
  let running = await start();
  t.after(() => running.stop());
  return {
    port,
    connect: (name) => open(t, running.url, { name }),
    async restart() {
      await running.stop();
      running = await start();
    },
  };
}

/** Members a, b and c of a node of their own. `setOnline` cuts and restores c's connection. */
async function withUnreliableMember(t, grace, directLimit) {
  const own = await ownNode(t, grace);
  const router = await startRouter(t, own.port);
  const setOnline = (up) => Object.assign(router, { up }).cut();
  const connect = (name) => (name === "c" ? open(t, router.address) : own.connect(name));
  return [...(await members(t, "abc", directLimit, connect)), setOnline];
}

/** Has all rooms count aloud while `disturb` runs, and checks that each gets every number once and in order. */
async function underTraffic(rooms, disturb) {
  const heard = rooms.map((room) => {
    const events = { a: [], b: [], c: [], guest: [], ends: collect(rooms.length - 1) };
    room.on("message", ({ member, value }) => (value === "end" ? events.ends.add() : events[member.state].push(value)));
    room.on("leave", ({ state }) => events[state].push("leave"));
    room.on("gap", () => events.a.push("gap"));
    return events;
  });
  const sent = [];
  const timer = setInterval(() => {
    for (let i = 0; i < 8; i++) {
      for (const room of rooms) room.broadcast(sent.length);
      sent.push(sent.length);
    }
  }, 2);
  await disturb().finally(() => clearInterval(timer));
  for (const room of rooms) await room.broadcast("end");
  for (const [i, events] of heard.entries()) {
    await events.ends;
    for (const { self } of rooms) assert.deepEqual(events[self.state], self === rooms[i].self ? [] : sent);
  }
}

for (const [route, directLimit] of routes) {
  test(`${route}: messages, state and leave`, async (t) => {
    const [a, b, c] = await members(t, "abc", directLimit);
    assert.equal(a.fanout, route);
    assert.deepEqual(c.members, [a.self, b.self, c.self]);
    assert.deepEqual(b.others, [a.self, c.self]);
    const echo = next(a, 1);
    a.broadcast("one");
    a.send(b.self, "two");
    a.broadcast("three");
    assert.deepEqual(await next(b, 3), ["a: one", "a: two", "a: three"]);
    assert.deepEqual(await next(c, 2), ["a: one", "a: three"]); // they waited for a handler
    await b.setState("B");
    assert.deepEqual(await echo, ["state B"]);

    const last = next(b, 2);
    a.broadcast("bye");
    await a.leave();
    assert.deepEqual(await last, ["a: bye", "left a"]);
    assert.equal(a.status, "closed");
    await assert.rejects(a.broadcast("late"), { code: "closed" });
  });

  test(`${route}: a busy handler gets only the latest value, and holds up nobody`, async (t) => {
    const [a, b, c] = await members(t, "abc", directLimit);
    const [busy, seen] = [collect(), next(c, 4)];
    c.on("message", () => busy);
    a.broadcast("first");
    a.broadcast("red", { latest: "colour" });
    await next(b, 2);
    for (let n = 0; n < 50; n++) {
      a.broadcast(n, { latest: true });
      assert.deepEqual(await next(b, 1), [`a: ${n}`]);
    }
    await a.leave();
    await until(c, "change", () => c.members.length === 2);
    busy.add();
    assert.deepEqual(await seen, ["a: first", "a: red", "a: 49", "left a"]);
  });

  test(`${route}: a lost member returns, is told, and sends what it had queued`, async (t) => {
    const [a, b, c, setOnline] = await withUnreliableMember(t, "50ms", directLimit);
    const [atA, atC] = [next(a, 2), next(c, 2)];
    setOnline(false);
    await until(a, "change", () => a.members.length === 2);
    a.broadcast("missed");
    c.broadcast("offline");
    setOnline(true);
    assert.deepEqual(await atA, ["lost c", "c: offline"]);
    a.broadcast("after");
    assert.deepEqual(await atC, ["gap", "a: after"]);
    assert.deepEqual(c.members, [a.self, b.self, c.self]);
  });

  test(`${route}: a node restart under traffic loses nothing and causes no leave`, async (t) => {
    const own = await ownNode(t, "1h");
    const rooms = await members(t, "abc", directLimit, own.connect);
    await underTraffic(rooms, async () => {
      await next(rooms[0], 20);
      const away = until(rooms[0], "change", () => rooms[0].status === "reconnecting");
      await own.restart();
      await away;
      await Promise.all(rooms.map((room) => room.setState(room.self.state)));
    });
  });
}

test("the switch between direct and node fan-out under traffic", async (t) => {
  const rooms = await members(t, "abc", 3);
  const guest = await node.join(t);
  const all = (fanout) => Promise.all(rooms.map((room) => until(room, "change", () => room.fanout === fanout)));
  await underTraffic(rooms, async () => {
    for (let i = 0; i < 8; i++) {
      const room = await guest.join(t.name, { state: "guest" });
      await all("node");
      await next(room, 50);
      await room.leave();
      await all("direct");
      await next(rooms[0], 50);
    }
  });
});

test("a stalled member holds up nobody, and is told whose messages it missed", async (t) => {
  const [a, b, c, setOnline] = await withUnreliableMember(t, "1h", 16);
  const [all, gap] = [collect(40), collect()];
  b.on("message", ({ value }) => all.add(value[0]));
  c.on("message", () => {});
  c.on("gap", gap.add);
  setOnline(false);
  for (let n = 0; n < 40; n++) await a.broadcast(new Uint8Array(1 << 20).fill(n));
  assert.deepEqual(await all, [...Array(40).keys()]);
  setOnline(true);
  assert.deepEqual(await gap, [{ member: a.self }]);
});

test("a backlog for one member does not block sends to another", async (t) => {
  const [a, b, c, setOnline] = await withUnreliableMember(t, "1h", 16);
  setOnline(false);
  const sends = Array.from({ length: 17 }, () => a.send(c.self, new Uint8Array(1 << 20)));
  await assert.rejects(sends.at(-1), { code: "too-many" });
  await a.send(b.self, "hello");
  assert.deepEqual(await next(b, 1), ["a: hello"]);
});

test("a loop of awaited broadcasts lets other tasks run, alone and with latest values", async (t) => {
  for (const latest of [false, true]) {
    const room = await (await node.join(t)).join(t.name, { directLimit: 16 });
    const task = t.mock.fn();
    setImmediate(task);
    for (let n = 0; n < 5000; n++) await room.broadcast(n, { latest });
    assert.equal(task.mock.callCount(), 1);
  }
});

test("members that join at once meet each other once, in the first list or in an event", async (t) => {
  const me = await node.join(t);
  const meet = async (_, index) => {
    for (let i = 0; i < index; i++) await new Promise(setImmediate);
    const room = await me.join(t.name);
    const met = collect(19);
    for (const { id } of room.others) met.add(id);
    room.on("join", ({ id }) => met.add(id));
    return met;
  };
  for (const ids of await Promise.all(Array.from({ length: 20 }, meet)))
    assert.deepEqual([ids.length, new Set(ids).size], [19, 19]);
});

test("unread messages are bounded, and replaced by a gap", async (t) => {
  const [a, b] = await members(t, "ab", 16);
  const gap = next(b, 1, ["gap"]);
  const large = new Uint8Array(1 << 20);
  const results = await Promise.allSettled(Array.from({ length: 20 }, () => a.broadcast(large)));
  assert.equal(results.at(-1).reason.code, "too-many");
  for (let i = 0; i < 20; i++) await a.broadcast(large);
  assert.deepEqual(await gap, ["gap"]);
});

test("mistakes are refused or reported", async (t) => {
  const me = await node.join(t);
  const warn = t.mock.method(console, "warn", () => {});
  for (const name of ["", undefined, "a\nb", "é".repeat(101)])
    await assert.rejects(me.join(name), { code: "bad-address" });
  await assert.rejects(me.join("x", { directLimit: 65 }), { code: "bad-option" });
  await assert.rejects(me.join("x", { state: { tags: new Set() } }), { code: "unsupported-payload", message: /tags/ });
  await assert.rejects(me.join("x", { signal: AbortSignal.abort() }), { code: "aborted" });
  const room = await me.join("#général / 1");
  await assert.rejects(room.setState("x".repeat(4095)), { code: "too-big" });
  await assert.rejects(room.broadcast(new Uint8Array(2 ** 20 + 1)), { code: "too-big" });
  await assert.rejects(room.broadcast(undefined), { code: "unsupported-payload" });
  await assert.rejects(room.broadcast(1, { latest: 5 }), { code: "bad-option" });
  await assert.rejects(room.send("hyperty://localhost/nobody", 1), { code: "not-found", message: /nobody/ });
  await assert.rejects(room.send({ text: "hi" }), { code: "not-found", message: /use broadcast/ });
  for (const to of [room.self, room.self.id, [room.self.id], { target: room.self.id }])
    await assert.rejects(room.broadcast("private", to), { code: "bad-option", message: /call send/ });
  await assert.rejects(me.join("x", { password: "secret" }), { code: "bad-option" });
  await assert.rejects((await node.join(t)).request(room.self.id, new Uint8Array(3)), { code: "refused" });
  room.on("joined", () => {});
  me.on("mesage", () => {});
  const reported = warn.mock.calls.map((call) => /(\w+)$/.exec(call.arguments[0])[1]);
  assert.deepEqual(reported, ["joined", "mesage"]);
});

test("a cancelled join and a closed runtime leave no member behind", async (t) => {
  const [a] = await members(t, "a", 0);
  const me = await node.join(t);
  const cancel = new AbortController();
  const stop = a.on("change", () => cancel.abort());
  const events = next(a, 4, ["join", "leave"]);
  await me.join(t.name, { state: "b", signal: cancel.signal }).then(
    (room) => room.leave(), // if `a` was too slow to be waited for
    (error) => assert.equal(error.code, "aborted"),
  );
  stop();
  const room = await me.join(t.name, { state: "c" });
  await me.close();
  assert.equal(room.status, "closed");
  assert.deepEqual((await events).sort(), ["join b", "join c", "left b", "left c"]);
});

/** Writes the page's example in that language to a file, pointed at the test's node. */
function example(t, language, name) {
  const folder = mkdtempSync(join(tmpdir(), "rooms-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const source = readFileSync(`${root}docs/rooms.md`, "utf8").split(`\`\`\`${language}\n`)[1].split("```")[0];
  const library = JSON.stringify(import.meta.resolve("../../dist/hyroute.js"));
  writeFileSync(join(folder, name), source.replaceAll("localhost:8080", node.url).replace('"hyroute"', library));
  return join(folder, name);
}

test("the JavaScript example runs and exits", async (t) => {
  const { stdout } = await run(process.execPath, [example(t, "js", "main.mjs")]);
  assert.equal(stdout, "welcome, Bob\nBob thanks\n");
});

test("the Go example echoes every kind of value, on both routes", async (t) => {
  const me = await node.join(t);
  const room = await me.join("design-review", { directLimit: 16 });
  const program = run("go", ["run", example(t, "go", "main.go")], { cwd: root });
  const isEcho = (member) => member.state?.name === "Echo";
  await Promise.race([program, until(room, "change", () => room.others.some(isEcho))]);
  const values = [new Blob(["slow"]), "é", "", { n: [1, null] }, Uint8Array.of(0, 255), new Map([[1n, new Set([2])]])];
  const crowd = [];
  for (const fanout of ["direct", "node"]) {
    while (room.fanout !== fanout) crowd.push(await me.join("design-review"));
    const echoes = collect(values.length);
    const stop = room.on("message", ({ value }) => echoes.add(value));
    for (const value of values) room.send(room.others.find(isEcho), value);
    const [blob, ...rest] = await echoes;
    assert.deepEqual([await blob.text(), ...rest], ["slow", ...values.slice(1)]);
    stop();
  }
  await Promise.all([room, ...crowd].map((member) => member.leave()));
  await program;
});

test("a member makes no peer connection for the node", async (t) => {
  let made = 0;
  class RTCPeerConnection {
    constructor() {
      made++;
      throw new Error("this test has no WebRTC");
    }
  }
  const me = await node.join(t, { RTCPeerConnection });
  const room = await me.join(t.name);
  await room.leave();
  assert.equal(made, 0);
});
