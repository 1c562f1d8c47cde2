// The process that owns a node and its temporary folder. A caller that is killed cannot clean up, but its channel to
// this process closes, on every system. The optional argument is the process ID of the caller's test runner.
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { NodeProcess } from "./node-process.ts";
import type { Launch, Report, Request } from "./protocol.ts";

/** How long a node may take to shut down once its caller is gone. */
const orphanLimitMs = 5000;

let node: NodeProcess | undefined;
let folder: string | undefined;
let exiting = false;

function report(message: Report): void {
  // Sending fails only if the caller is gone, which "disconnect" handles.
  process.send?.(message, () => {});
}

function temporaryPath(name: string): string {
  folder ??= mkdtempSync(join(tmpdir(), "hyroute-node-"));
  return join(folder, name);
}

function writeConfig(config: object): string {
  const path = temporaryPath("config.yaml");
  writeFileSync(path, JSON.stringify(config, null, 2));
  return path;
}

async function start(launch: Launch): Promise<string> {
  await node?.end("SIGTERM");
  if (exiting) throw new Error("the hyroute node's supervisor was told to exit");
  const { config, data } = launch;
  const flags: string[] = [];
  if (config) flags.push("--config", typeof config === "string" ? config : writeConfig(config));
  if (data) flags.push("--data", data === true ? temporaryPath("data") : data);
  node = new NodeProcess({ ...launch, flags: [...flags, ...launch.flags] }, report);
  return node.ready;
}

async function kill(): Promise<string> {
  await node?.end("SIGKILL");
  return "";
}

async function exit(): Promise<void> {
  exiting = true;
  await node?.end("SIGTERM");
  if (folder) rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
  process.exit();
}

function exitSoon(): void {
  setTimeout(kill, orphanLimitMs);
  void exit();
}

function exitWith(pid: number): void {
  const timer = setInterval(() => {
    try {
      process.kill(pid, 0); // only tests that it exists
    } catch (error) {
      if ((error as { code?: string }).code !== "ESRCH") return;
      clearInterval(timer);
      exitSoon();
    }
  }, 500);
}

async function handle(request: Request): Promise<void> {
  if (request.type === "stop") return exit();
  try {
    const text = request.type === "start" ? await start(request.launch) : await kill();
    report({ type: "done", text });
  } catch (error) {
    await kill();
    report({ type: "failed", text: (error as Error).message });
  }
}

process.title = "hyroute-supervisor"; // so that `killall node` spares it
for (const event of ["disconnect", "SIGINT", "SIGTERM", "SIGHUP"]) process.on(event, exitSoon);
process.on("message", handle);
if (process.argv[2]) exitWith(Number(process.argv[2]));
