// A page that shows the document that its server has put into the HTML, and then connects.
import { connect } from "hyroute";
import { HyrouteProvider, preloadDocument } from "hyroute/yjs";
import { doc, name, synced, url } from "./visit.js";

preloadDocument(doc, JSON.parse(document.getElementById("log").textContent));
const me = await connect(url);
await new HyrouteProvider(me, name, doc, { store: true }).whenSynced;
synced();
