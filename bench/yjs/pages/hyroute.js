// A page that shows a stored document with hyroute.
import { connect } from "hyroute";
import { HyrouteProvider } from "hyroute/yjs";
import { doc, name, synced, url } from "./visit.js";

const me = await connect(url);
await new HyrouteProvider(me, name, doc, { store: true }).whenSynced;
synced();
