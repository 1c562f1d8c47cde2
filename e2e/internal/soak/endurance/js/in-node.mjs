// The long-lived client in Node.js.
import { createRequire } from "node:module";
import { connect } from "hyroute";
import { fileStore } from "hyroute/node";
import { sample } from "./meter.mjs";
import { reside } from "./resident.mjs";
import { mint } from "./token.mjs";

const [url, packageFolder, storeFolder] = process.argv.slice(2);
const WebSocket = createRequire(packageFolder)("ws");
const store = storeFolder && fileStore(storeFolder);

/** @returns {Promise<import("./meter.mjs").Sample>} */
async function measure() {
  const result = await sample();
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  result.memory.heap = heapUsed + arrayBuffers;
  return result;
}

const me = await connect(url, { name: "resident", token: () => mint("resident"), WebSocket, store });
me.on("message", await reside(me, measure));
console.log("ready");
