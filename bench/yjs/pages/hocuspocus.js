// A page that shows a stored document with Hocuspocus.
import { HocuspocusProvider } from "@hocuspocus/provider";
import { doc, name, synced, url } from "./visit.js";

new HocuspocusProvider({ url, name, document: doc, onSynced: synced });
