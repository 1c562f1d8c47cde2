// Starts a hyroute node, and Vite with a login route that stands for yours. The chat needs no other server code.
import { randomBytes } from "node:crypto";
import { createInterface } from "node:readline";
import { startNode } from "hyroute-server";
import { SignJWT } from "jose";
import { createServer } from "vite";

const { PORT = "5173", NODE_PORT = "8080" } = process.env;
const secret = randomBytes(32).toString("hex");

/** @type {import("vite").Connect.SimpleHandleFunction} */
async function login(request, response) {
  // This believes any name. Your backend takes the user from its session, and knows who moderates.
  const user = new URL(request.url ?? "", "http://localhost").searchParams.get("user");
  if (!user) return void response.writeHead(400).end("the user is missing");
  const moderator = user.toLowerCase().startsWith("mod");
  const token = await new SignJWT({
    rights: [{ pattern: "rooms.chat.#", send: true, consume: true, manage: moderator }],
  })
    .setProtectedHeader({ alg: "HS256" })
    .setSubject(user)
    .setIssuedAt()
    .setExpirationTime("10m")
    .sign(Buffer.from(secret));
  response.end(JSON.stringify({ token, moderator }));
}

const node = await startNode({
  config: "node.yaml",
  data: "data",
  port: Number(NODE_PORT),
  flags: ["--api", "--no-web"],
  env: { JWT_SECRET: secret },
  log: console.log,
});

process.env.VITE_NODE = `localhost:${NODE_PORT}`;
const vite = await createServer({
  server: { port: Number(PORT), strictPort: true, watch: { ignored: ["**/data/**"] } },
  plugins: [{ name: "login", configureServer: (server) => void server.middlewares.use("/token", login) }],
});
await vite.listen();

process.stdin.removeAllListeners("end"); // Vite would exit at the end of the input, as in a container
createInterface({ input: process.stdin }).on("line", (line) => {
  if (line === "kill") node.kill().then(() => console.log("The node has stopped."));
  else if (line === "start") node.restart();
});

console.log(`
Open http://localhost:${PORT} in two tabs. A name that begins with "mod" may delete any line.
Type kill or start here to take the node down and back.
`);
