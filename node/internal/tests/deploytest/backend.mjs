// The JavaScript twin of backend_test.go, which describes it. Usage: node backend.mjs web/dist
import { createInterface } from "node:readline";
import { pathToFileURL } from "node:url";

const { connect } = await import(pathToFileURL(`${process.argv[2]}/hyroute-node.js`));
/** @type {Map<string, Record<string, () => unknown>>} */
const runs = new Map();

/** @param {{ id: string, url: string, name: string, next: string, client: string }} spec */
async function start({ id, url, name, next, client }) {
  const tell = (/** @type {string} */ text) => console.log(JSON.stringify({ event: { id, text } }));
  let finish;
  const finished = new Promise((resolve) => {
    finish = resolve;
  });
  const me = await connect(url, { name, direct: false, warning() {} });
  const work = async (/** @type {string} */ what) => {
    tell(what);
    await finished;
  };
  const lookUp = {
    name: async () => (await me.request(`hyperty://localhost/${next}/lookup`, "")).value,
    queue: async () => (await me.queue(`${next}.lookups`).request("")).value,
  };
  const answer = async (/** @type {any} */ m) => {
    await work(m.redelivered ? `${m.value} again` : m.value);
    const result = await (lookUp[m.value]?.() ?? Promise.resolve("done")).catch(String);
    if (m.wantsReply || m.replyTo) await m.reply(result);
  };
  me.on("message", answer, { concurrency: 4 });
  me.register(`${name}/lookup`, (m) => m.reply("done"));
  me.on("stream", async (stream) => {
    await work(stream.name);
    await stream.blob();
  });
  await me.queue(`${name}.jobs`).consume(answer);
  await me.queue(`${name}.lookups`).consume((m) => m.reply("done"));
  await me.topic(`${name}.news`).subscribe(answer);
  const report = (/** @type {string} */ what, /** @type {Promise<unknown>} */ call) =>
    call.then(
      () => tell(what),
      (error) => tell(`${what}: ${error}`),
    );
  runs.set(id, {
    finish,
    drain: () => report("drained", me.drain()),
    upload: () => report("uploaded", me.sendStream(client, new Blob(["content"]))),
    ask: () => report("answered", me.queue(`${name}.client`).request("")),
  });
  while (await me.ready.catch(({ code }) => code === "name-taken")) await new Promise((go) => setTimeout(go, 100));
  tell("ready");
}

createInterface({ input: process.stdin })
  .on("close", () => process.exit())
  .on("line", (line) => {
    const { call: name, arguments: given } = JSON.parse(line);
    if (name === "start") start(given[0]);
    else runs.get(given[0].id)[name]();
  });
