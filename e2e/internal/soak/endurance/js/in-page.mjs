// The long-lived client in a page, and its visitors in another.
import { connect, load } from "hyroute";
import { sample } from "./meter.mjs";
import { reside } from "./resident.mjs";
import { mint } from "./token.mjs";
import { visit } from "./visitor.mjs";

const module = await load();

/** @param {string} url */
export async function start(url) {
  const me = await connect(url, { name: "resident", token: () => mint("resident"), module, keep: true });
  me.on("message", await reside(me, sample));
}

/** @param {import("./visitor.mjs").Visit} plan */
export function visitFromPage(plan) {
  return visit(plan, module, WebSocket);
}
