// Starts a hyroute node, Vite with a login route that stands for yours, and the Python backend if it is installed.
import { spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { existsSync } from "node:fs";
import { createInterface } from "node:readline";
import { startNode } from "hyroute-server";
import { SignJWT } from "jose";
import { createServer } from "vite";

const { PORT = "5173", NODE_PORT = "8080", BACKEND_PORT = "8000" } = process.env;
const secret = randomBytes(32).toString("hex");

const revoked = new Set();

/** @type {(user: string) => object} */
const rightsOf = (user) => (user.startsWith("viewer") ? { observe: true } : { send: true, consume: true });

/** @type {(user: string, lifetime: string) => Promise<string>} */
const tokenFor = (user, lifetime) =>
  new SignJWT({ rights: [{ pattern: "rooms.editor.#", ...rightsOf(user) }] })
    .setProtectedHeader({ alg: "HS256" })
    .setSubject(user)
    .setIssuedAt() // without it, a user who was logged out cannot log in again
    .setExpirationTime(lifetime)
    .sign(Buffer.from(secret));

/** @type {import("vite").Connect.SimpleHandleFunction} */
async function login(request, response) {
  // This believes any name. Your backend takes the user from its session, and grants only that user's documents.
  const user = new URL(request.url ?? "", "http://localhost").searchParams.get("user");
  if (!user) response.writeHead(400).end("the user is missing");
  else if (revoked.has(user)) response.writeHead(403).end("this login was revoked");
  else response.end(await tokenFor(user, "10m"));
}

const webhook = { BACKEND_PORT, WEBHOOK_SECRET: `whsec_${randomBytes(32).toString("base64")}` };
const python = [".venv/bin/python", ".venv/Scripts/python.exe"].find(existsSync);
if (python) {
  const api = { HYROUTE_API: `http://localhost:${NODE_PORT}/api/v1`, HYROUTE_TOKEN: await tokenFor("python", "30d") };
  const env = { ...process.env, ...webhook, ...api };
  const backend = spawn(python, ["backend/main.py"], { env, stdio: ["ignore", "inherit", "inherit"] });
  backend.on("exit", (code) => code && process.exit(code));
  process.on("exit", () => backend.kill());
}

const node = await startNode({
  config: python ? "backend/node.yaml" : "node.yaml",
  data: "data",
  port: Number(NODE_PORT),
  flags: ["--api", "--no-web"],
  env: { ...webhook, JWT_SECRET: secret },
  log: console.log,
});

process.env.VITE_NODE = `localhost:${NODE_PORT}`;
const vite = await createServer({
  server: { port: Number(PORT), strictPort: true, watch: { ignored: ["**/data/**", "**/.venv/**"] } },
  plugins: [{ name: "login", configureServer: (server) => void server.middlewares.use("/token", login) }],
});
await vite.listen();

process.stdin.removeAllListeners("end"); // Vite would exit at the end of the input, as in a container
createInterface({ input: process.stdin }).on("line", (line) => {
  if (line === "stop") node.stop().then(() => console.log("The node has stopped."));
  else if (line === "start") node.restart();
  else if (line.startsWith("revoke ")) console.log("Revoked:", ...revoked.add(line.slice("revoke ".length)));
});

console.log(`
Open http://localhost:${PORT} in two tabs. To notify everyone who has the document open:

curl localhost:${NODE_PORT}/api/v1/rooms/editor.welcome/broadcast -d 'The review starts in five minutes' \\
  -H 'Authorization: Bearer ${await tokenFor("backend", "1d")}'

Type stop or start here to take the node down and back, or revoke NAME to end a login.
`);
