// What STOMP and MQTT clients leave on a node.
import { once } from "node:events";
import { connect } from "node:net";
import { tokenOf } from "./site.mjs";

/**
 * Writes to a new connection, and reads until the wanted texts have come in order. A character stands for a byte.
 * @param {import("./site.mjs").Site} site @param {"STOMP" | "MQTT"} protocol @param {string} request
 * @param {string[]} wanted
 */
async function talk({ node }, protocol, request, ...wanted) {
  const [, port] = await node.prints(new RegExp(`^${protocol} is at \\S+:(\\d+)`, "m"));
  const socket = connect(Number(port), "127.0.0.1").setEncoding("latin1");
  socket.setTimeout(30_000, () => socket.end()).write(request, "latin1");
  const closed = once(socket, "close");
  let got = "";
  socket.on("data", (text) => {
    got += text;
    while (wanted.length > 0 && got.includes(wanted[0]))
      got = got.slice(got.indexOf(wanted[0]) + wanted.shift().length);
    if (wanted.length === 0) socket.end();
  });
  await closed;
  if (wanted.length > 0) throw new Error(`${protocol}: want ${JSON.stringify(wanted[0])}, got ${JSON.stringify(got)}`);
}

const stompConnect = () =>
  `CONNECT\naccept-version:1.2\nhost:localhost\nclient-id:shop\nlogin:shop\npasscode:${tokenOf("shop")}\n\n\0`;
const stompDurable =
  "SUBSCRIBE\nid:1\ndestination:/topic/news\ndurable-subscription-name:kept\nack:client\nreceipt:1\n\n\0";

/** @param {string} id @param {boolean} clean */
function mqttConnect(id, clean) {
  const sized = (text) => String.fromCharCode(text.length >> 8, text.length & 255) + text;
  const flags = clean ? "\xc2" : "\xc0";
  const body = `${sized("MQTT")}\x04${flags}\0\0${[id, "device", tokenOf("device")].map(sized).join("")}`;
  return `\x10${String.fromCharCode(128 | (body.length & 127), body.length >> 7)}${body}`;
}

const mqttSubscribe = "\x82\x09\0\x01\0\x04news\x01";
const mqttRetain = "\x33\x10\0\x04news\0\x01headline";
const mqttSubscribeAlerts = "\x82\x0b\0\x01\0\x06alerts\x01";
const mqttAlert = "\x32\x0f\0\x06alerts\0\x01storm";

/** @type {import("./index.mjs").Part} */
export const stompAndRetained = {
  since: "0.2.0",
  async write(site) {
    await talk(site, "STOMP", stompConnect() + stompDurable, "RECEIPT");
    await talk(site, "MQTT", mqttConnect("b", true) + mqttRetain, "\x40\x02");
    for (const rest of ["region:eu\n\nordinary", "priority:9\n\nurgent"]) {
      await talk(site, "STOMP", `${stompConnect()}SEND\ndestination:/queue/jobs\nreceipt:1\n${rest}\0`, "RECEIPT");
    }
  },
  async check(site) {
    const subscribe = "SUBSCRIBE\nid:1\ndestination:/queue/jobs\n\n\0";
    await talk(site, "STOMP", stompConnect() + subscribe, "urgent", "region:eu", "ordinary");
    await talk(site, "STOMP", stompConnect() + stompDurable, "headline");
    await talk(site, "MQTT", mqttConnect("b", true) + mqttSubscribe, "headline");
  },
};

/** @type {import("./index.mjs").Part} */
export const mqttSession = {
  since: "0.2.0",
  expires: true,
  async write(site) {
    await talk(site, "MQTT", mqttConnect("a", false) + mqttSubscribeAlerts, "\x90\x03");
    await talk(site, "MQTT", mqttConnect("b", true) + mqttAlert, "\x40\x02");
  },
  check: (site) => talk(site, "MQTT", mqttConnect("a", false), "\x20\x02\x01\0", "storm"),
};
