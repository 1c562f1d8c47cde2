// Writes each line of its input to a topic or a room's log. It prints "ready", and then what a second client gets.
// Usage: node compat/rolling-flow.mjs ROOT topic|log WRITER_URLS READER_URLS
import { createInterface } from "node:readline";

const [root, kind, ...urls] = process.argv.slice(2);
const { connect } = await import(`${root}/web/dist/hyroute-node.js`);
const join = (list) =>
  connect(list.split(","), { domain: "localhost", seed: crypto.getRandomValues(new Uint8Array(32)) });
const [writer, reader] = await Promise.all(urls.map(join));

async function startTopic() {
  const seen = new Set();
  const print = ({ value, redelivered }) => {
    if (!redelivered || !seen.has(value)) console.log(value);
    seen.add(value);
  };
  await reader.topic("released").subscribe(print, { durable: "kept" });
  return (line) => writer.topic("released").publish(line);
}

async function startLog() {
  const open = async (me) => (await me.join("released")).openLog({ live: false });
  const log = await open(writer);
  void follow(await open(reader));
  return (line) => log.append(line);
}

/** @param {import("hyroute").RoomLog} log */
async function follow(log) {
  for await (const { type, value } of log.read()) if (type !== "current") console.log(value ?? type);
}

const write = await { topic: startTopic, log: startLog }[kind]();
console.log("ready");
for await (const line of createInterface(process.stdin)) await write(line);
