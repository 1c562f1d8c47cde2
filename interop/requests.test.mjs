// Programs of other protocols ask and answer through a queue.
import assert from "node:assert/strict";
import { once } from "node:events";
import { after, before, test } from "node:test";
import rhea from "rhea";
import { WebSocket } from "ws";
import { connect } from "../web/dist/hyroute.js";
import { browser } from "../web/test/real/chromium.mjs";
import { mqtt, startNode, stomp } from "./clients.mjs";

let node;
let me;
before(async () => {
  node = await startNode("", { page: true, flags: ["--amqp", "127.0.0.1:0"] });
  me = await connect(node.ws, { WebSocket, direct: false });
  await me.queue("upper").consume((message) => message.reply(message.text().toUpperCase()));
});
after(async () => {
  await me.close();
  await node.stop();
});

test("STOMP asks and answers", async (t) => {
  const client = await stomp(node);
  t.after(client.close);
  const answers = await client.subscribe("/temp-queue/answers");
  await client.send("/queue/upper", "apples", { "reply-to": "/temp-queue/answers", "correlation-id": "7" });
  const [answer] = await answers.take(1);
  assert.deepEqual([answer.body, answer.headers["correlation-id"]], ["APPLES", "7"]);

  const requests = await client.subscribe("/queue/by-stomp");
  const asked = me.queue("by-stomp").request("pears");
  const [{ body, headers }] = await requests.take(1);
  await client.send(headers["reply-to"], `${body}!`, { "correlation-id": headers["correlation-id"] });
  assert.equal((await asked).text(), "pears!");
});

test("MQTT 5 asks, also with binary correlation data, and answers", async (t) => {
  const client = await mqtt(node, { version: 5 });
  t.after(client.close);
  await client.subscribe("answers/mine");
  for (const correlationData of [Buffer.from("7"), Buffer.from([0xff, 0, 0xc3]), Buffer.from("ID:BINARY:41")]) {
    await client.publish("queue:///upper", "apples", {
      properties: { responseTopic: "answers/mine", correlationData },
    });
    const [{ body, packet }] = await client.inbox.take(1);
    assert.deepEqual([body, packet.properties.correlationData], ["APPLES", correlationData]);
  }

  await client.subscribe("queue:///by-mqtt");
  const asked = me.queue("by-mqtt").request("pears");
  const [{ body, packet }] = await client.inbox.take(1);
  const { responseTopic, correlationData } = packet.properties;
  await client.publish(responseTopic, `${body}!`, { properties: { correlationData } });
  assert.equal((await asked).text(), "pears!");
});

test("AMQP asks, by correlation ID or message ID, and answers", async (t) => {
  const [host, port] = node.amqp.split(":");
  const connection = rhea.create_container().connect({ host, port: Number(port), reconnect: false });
  t.after(() => {
    connection.close();
    return once(connection, "connection_close");
  });
  const answers = connection.open_receiver({ source: { dynamic: true } });
  const sender = connection.open_sender({ target: {} });
  await Promise.all([once(answers, "receiver_open"), once(sender, "sendable")]);
  for (const ids of [{ correlation_id: "seven" }, { correlation_id: 7 }, { message_id: "eight" }]) {
    sender.send({ to: "queue:///upper", body: "apples", reply_to: answers.source.address, ...ids });
    const [{ message }] = await once(answers, "message");
    assert.deepEqual([message.body, message.correlation_id], ["APPLES", Object.values(ids)[0]]);
  }

  connection.open_receiver("queue:///by-amqp").on("message", ({ message }) => {
    sender.send({ to: message.reply_to, correlation_id: message.correlation_id, body: `${message.body}!` });
  });
  assert.equal((await me.queue("by-amqp").request("pears")).text(), "pears!");
});

// Asks a queue, and leaves once `taken` says that a worker has the request.
async function askAndLeave(queue, taken) {
  const caller = await connect(node.ws, { WebSocket, direct: false });
  const failed = assert.rejects(caller.queue(queue).request("late"), { code: "closed" });
  const request = await taken;
  await Promise.all([caller.close(), failed]);
  return request;
}

const givenUp = { code: "listener-failed", reason: "permanent-error" };

test("a STOMP worker may answer a caller that has left, and gives up a request with NACK", async (t) => {
  const client = await stomp(node);
  t.after(client.close);
  const requests = await client.subscribe("/queue/late-stomp", { ack: "client-individual" });
  const [{ headers }] = await askAndLeave("late-stomp", requests.take(1));
  await client.send(headers["reply-to"], "dropped", { "correlation-id": headers["correlation-id"] });

  const failed = assert.rejects(me.queue("late-stomp").request("bad"), givenUp);
  (await requests.take(1))[0].nack({ requeue: "false" });
  await failed;
});

test("an MQTT 5 worker may answer a caller that has left", async (t) => {
  const client = await mqtt(node, { version: 5 });
  t.after(client.close);
  await client.subscribe("queue:///late-mqtt");
  const [{ packet }] = await askAndLeave("late-mqtt", client.inbox.take(1));
  const { responseTopic, correlationData } = packet.properties;
  await assert.doesNotReject(client.publish(responseTopic, "dropped", { qos: 1, properties: { correlationData } }));
});

test("an AMQP worker may answer a caller that has left, and gives up a request by rejecting it", async (t) => {
  const [host, port] = node.amqp.split(":");
  const connection = rhea.create_container().connect({ host, port: Number(port), reconnect: false });
  t.after(() => {
    connection.close();
    return once(connection, "connection_close");
  });
  const requests = connection.open_receiver({ source: "queue:///late-amqp", autoaccept: false });
  const [{ message }] = await askAndLeave("late-amqp", once(requests, "message"));
  const sender = connection.open_sender(message.reply_to);
  await once(sender, "sendable");
  sender.send({ correlation_id: message.correlation_id, body: "dropped" });
  await once(sender, "accepted");

  requests.on("message", ({ delivery }) =>
    delivery.reject({ condition: "shop:unknown", description: "no such fruit" }),
  );
  await assert.rejects(me.queue("late-amqp").request("bad"), { ...givenUp, message: /no such fruit/ });
});

test("a page asks and answers", async (t) => {
  const chromium = await browser();
  t.after(() => chromium.close());
  const page = await (await chromium.newContext()).newPage();
  const library = node.ws.replace("ws:", "http:").replace("/ws", "/hyroute.js");
  await page.goto(library);
  const askAndServe = async ([library, url]) => {
    const me = await (await import(library)).connect(url, { direct: false });
    await me.queue("by-page").consume((message) => message.reply(`${message.value}!`));
    return (await me.queue("upper").request("apples")).value;
  };
  assert.equal(await page.evaluate(askAndServe, [library, node.ws]), "APPLES");
  assert.equal((await me.queue("by-page").request("pears")).value, "pears!");
});
