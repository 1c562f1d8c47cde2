// The backend of store-kills.test.mjs.
import { appendFileSync } from "node:fs";
import { connect } from "../../dist/hyroute-node.js";
import { fileStore } from "../../dist/node-node.js";

/** @type {{ url: string, directory: string, logFile: string, run: number }} */
const { url, directory, logFile, run } = JSON.parse(process.argv[2]);
const patient = { deadline: 3_600_000 };

// The line break comes first, so that a line which a kill has cut short does not spoil the next.
const record = (entry) => appendFileSync(logFile, `\n${JSON.stringify({ ...entry, run })}`);

const store = fileStore(directory);
await store.open();
record({ kind: "start", stateBytes: store.get("state")?.length, hasChanges: !!store.get("changes/1") });
store.close();

const me = await connect(url, { name: "backend", store });
for (const kind of ["reset", "gap"]) me.on(kind, ({ peer }) => record({ kind, address: peer }));
// The peers notice what is missing, and one that has left may not have confirmed its last message.
const send = (to, value) => me.send(to, value, patient).catch(() => undefined);
me.on("message", (message) => {
  const { padding, ...order } = message.value;
  const entry = { kind: "handled", ...order, run };
  record(entry);
  if (order.passTo) send(`hyperty://localhost/${order.passTo}`, { entry });
  if (order.isRequest) message.reply({ entry, padding });
  else send(message.from, { entry, padding });
});
