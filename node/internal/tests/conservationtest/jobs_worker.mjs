// The JavaScript workers of the jobs' model, which jobs_sites_test.go controls. Usage: node jobs_worker.mjs web/dist
import { createInterface } from "node:readline";
import { pathToFileURL } from "node:url";

const { connect, PermanentError } = await import(pathToFileURL(`${process.argv[2]}/hyroute-node.js`));
const workers = new Map();
const runs = new Map();
let lastRun = 0;
console.error = () => {}; // the handlers' failures

async function handle(worker, message) {
  const run = ++lastRun;
  const { answer, error, permanent } = await new Promise((finish) => {
    runs.set(run, { message, finish });
    console.log(JSON.stringify({ event: { worker, run, job: message.value } }));
  });
  runs.delete(run);
  if (error) throw permanent ? new PermanentError(error) : new Error(error);
  if (answer) await message.reply(answer === "unsendable" ? () => {} : answer);
}

async function start(worker, url, queues, options) {
  const me = await connect(url, { domain: "localhost", direct: false, warning() {} });
  const consume = (name) => me.queue(name).consume((message) => handle(worker, message), options);
  return { me, consumers: Promise.all(queues.map(consume)) };
}

const commands = {
  start: (worker, ...rest) =>
    workers
      .set(worker, start(worker, ...rest))
      .get(worker)
      .then(({ consumers }) => consumers),
  reply: (run, answer) => runs.get(run).message.reply(answer),
  finish: (outcome) => runs.get(outcome.run).finish(outcome),
  async retire(worker) {
    const { me, consumers } = await workers.get(worker);
    await Promise.all((await consumers).map((consumer) => consumer.close({ wait: 600_000 })));
    await me.close();
  },
  async end(worker) {
    const started = workers.get(worker);
    workers.delete(worker);
    await (await started).me.close();
  },
};

createInterface({ input: process.stdin })
  .on("close", () => process.exit())
  .on("line", async (line) => {
    const { call, arguments: given } = JSON.parse(line);
    try {
      await commands[call](...given);
    } catch {
      // The model may have cut this worker off for good, and judges only the jobs.
    }
  });
