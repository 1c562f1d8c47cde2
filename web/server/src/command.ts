#!/usr/bin/env node
// The `hyroute` command: runs the binary, and passes on signals and the exit code.
import { type ChildProcess, spawn } from "node:child_process";
import { constants } from "node:os";
import { describeSpawnError, findBinary } from "./binary.ts";

function fail(message: string): never {
  console.error(`hyroute: ${message}`);
  process.exit(1);
}

function exitBy(signal: NodeJS.Signals): void {
  process.exitCode = 128 + constants.signals[signal]; // for the signals that Node.js ignores
  process.removeAllListeners(signal);
  process.kill(process.pid, signal);
}

/** npm signals only the shell that it started. Debian's then dies without passing the signal on. */
function endWithNpmShell(child: ChildProcess): void {
  const isForegroundCommand = /^["']?hyroute["']?( [^&]*)?$/.test(process.env.npm_lifecycle_script ?? "");
  if (!isForegroundCommand) return;
  const shell = process.ppid;
  const timer = setInterval(() => {
    if (process.ppid === shell) return;
    clearInterval(timer);
    child.kill("SIGTERM");
  }, 250).unref();
}

function run(binary: string): void {
  if (process.platform === "win32") {
    // The console tells the binary too, and `kill` would end it without a shutdown.
    for (const signal of ["SIGINT", "SIGBREAK"]) process.on(signal, () => {});
  } else {
    const signals = ["SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT", "SIGUSR1", "SIGUSR2"] as const;
    for (const signal of signals) process.on(signal, () => child.kill(signal));
  }
  // If HYROUTE names this script, it would otherwise start itself without end.
  const env = { ...process.env, HYROUTE: undefined };
  const child = spawn(binary, process.argv.slice(2), { env, stdio: "inherit" });
  endWithNpmShell(child);
  child.on("error", (error) => fail(describeSpawnError(error)));
  child.on("exit", (code, signal) => {
    if (signal) exitBy(signal);
    else process.exit(code);
  });
}

try {
  run(findBinary());
} catch (error) {
  fail((error as Error).message);
}
