// Starts a hyroute node, and Vite with the routes that stand for your backend.
import { randomBytes } from "node:crypto";
import { createInterface } from "node:readline";
import { startNode } from "hyroute-server";
import { createServer } from "vite";
import { createRoutes } from "./routes.js";

const { PORT = "5173", NODE_PORT = "8080" } = process.env;
const secret = randomBytes(32).toString("hex");

const node = await startNode({
  config: "node.yaml",
  data: "data",
  port: Number(NODE_PORT),
  flags: ["--api", "--no-web"],
  env: { JWT_SECRET: secret },
  log: console.log,
});

/** @param {import("vite").ViteDevServer} server */
function configureServer(server) {
  for (const [path, route] of Object.entries(createRoutes(secret, node.httpUrl))) server.middlewares.use(path, route);
}

process.env.VITE_NODE = `localhost:${NODE_PORT}`;
const vite = await createServer({
  server: { port: Number(PORT), strictPort: true, watch: { ignored: ["**/data/**"] } },
  plugins: [{ name: "routes", configureServer }],
});
await vite.listen();

process.stdin.removeAllListeners("end"); // Vite would exit at the end of the input, as in a container
createInterface({ input: process.stdin }).on("line", (line) => {
  if (line === "kill") node.kill().then(() => console.log("The node has stopped."));
  else if (line === "start") node.restart();
});

console.log(`
Open http://localhost:${PORT} in two tabs. A name that begins with "mod" may delete any line, and mute others.
Type kill or start here to take the node down and back.
`);
