// A static page that reads the document over HTTP, and then loads the client.
import { preload } from "hyroute/yjs/preload";
import { doc, name, url } from "./visit.js";

await preload(url, name, doc);
await import("./hyroute.js");
