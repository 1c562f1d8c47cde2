// Common slips in application code either work or get an error that names the remedy.
import assert from "node:assert/strict";
import { test } from "node:test";
import { connect } from "../../dist/hyroute.js";
import { collect, sharedNode } from "./clients.mjs";

const node = sharedNode();

test("a response that is not awaited before close still arrives", async (t) => {
  const client = await node.join(t, { name: "caller" });
  for (const value of ["bye", new Set([1])]) {
    const server = await node.join(t);
    server.on("message", (message) => {
      message.reply(value);
      server.close();
    });
    assert.deepEqual((await client.request(server.address, "stop")).value, value);
  }
});

test("a failed reply is a warning, and rejects only where it is awaited", async (t) => {
  const [warnings, messages] = [collect(), collect()];
  const [server, client] = [await node.join(t, { warning: warnings.add }), await node.join(t)];
  server.on("message", messages.add);
  const sender = client.register(`${client.address}/brief`);
  await sender.send(server.address, 1);
  sender.close();
  const [message] = await messages;
  message.reply("too late");
  const [{ code, cause }] = await warnings;
  assert.deepEqual([code, cause.code], ["undelivered", "no-listener"]);
  await assert.rejects(message.reply("too late"), { code: "no-listener" });
});

test("an empty name means the default, as in Go", async (t) => {
  assert.match((await node.join(t, { name: "" })).address, /^hyperty:\/\/localhost\/\w{32}$/);
});

test("errors name the remedy", async (t) => {
  const me = await node.join(t, { name: "taken" });
  await assert.rejects(connect(node.url, "alice"), { code: "bad-option", message: /name: "alice"/ });
  await assert.rejects(me.send(me.address), { code: "unsupported-payload", message: /send null/ });
  await assert.rejects(me.send("queue:///jobs", 1), { code: "bad-address", message: /queue\(\)/ });
  await assert.rejects(node.join(t, { name: "taken" }), { code: "name-taken", message: /without close/ });
});

test("a runtime that waits for its name says why, on the console unless it has a handler", async (t) => {
  const printed = t.mock.method(console, "warn", () => {});
  await node.join(t, { name: "restarted" });
  const codes = [];
  const warning = ({ code }) => codes.push(code);
  for (const options of [{}, { warning }]) {
    await assert.rejects(node.join(t, { name: "restarted", ...options }), { code: "name-taken" });
  }
  assert.deepEqual(codes, ["name-taken"]);
  assert.equal(printed.mock.callCount(), 1);
  assert.match(printed.mock.calls[0].arguments[0], /restarted: the name is in use .* in the last 10 s/);
});
