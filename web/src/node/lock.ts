import { builtin } from "../base/builtins.ts";

const bsdExclusiveLock = 0x20; // O_EXLOCK
const linuxSocketNameSize = 108;

type Unlock = () => void;
type SystemError = { code?: string };

export async function lockDirectory(directory: string): Promise<Unlock> {
  const unlock = await tryLock(`hyroute-store-${identityOf(directory)}`, `${directory}/lock`).catch(ifHeld);
  if (!unlock) throw new Error(`another runtime uses ${directory}`);
  return unlock;
}

/** Locks a file, which need not exist, under a short `key`. Resolves with undefined if it is locked already. */
export function lockFile(path: string, key: string): Promise<Unlock | undefined> {
  return tryLock(`hyroute-file-${identityOf(builtin("path").dirname(path))}-${key}`, path).catch(ifHeld);
}

function identityOf(directory: string): string {
  const { dev, ino } = builtin("fs").statSync(directory, { bigint: true });
  return `${dev}-${ino}`;
}

function ifHeld(cause: SystemError): undefined {
  if (cause.code !== "EADDRINUSE" && cause.code !== "EAGAIN") throw cause;
}

/**
 * Takes a lock that the system releases when the process ends. Node.js has no flock, so on Linux and Windows the lock
 * is the name of a local socket.
 */
async function tryLock(name: string, path: string): Promise<Unlock | undefined> {
  const fs = builtin("fs");
  const platform = builtin("os").platform();
  if (platform === "linux" || platform === "android") return lockOnLinux(name);
  if (platform === "win32") return listen(`\\\\.\\pipe\\${name}`);
  const file = fs.openSync(path, fs.constants.O_CREAT | fs.constants.O_NONBLOCK | bsdExclusiveLock);
  return () => fs.closeSync(file);
}

// Node.js 20 pads an abstract socket's name with zeros, later versions can, and Bun cannot. So this takes both forms of
// the name if it can, and looks for the other in the system's list.
async function lockOnLinux(name: string): Promise<Unlock | undefined> {
  const unlockPadded = await listen(`\0${name}`.padEnd(linuxSocketNameSize, "\0")).catch((cause: SystemError) => {
    if (cause.code !== "EINVAL") throw cause;
  });
  const unlock = unlockPadded || (await listen(`\0${name}`));
  // The list shows a zero as @.
  if (listedSockets().includes(unlockPadded ? ` @${name}\n` : ` @${name}@`)) return void unlock();
  const unlockShort = unlockPadded && (await listen(`\0${name}`).catch(() => undefined));
  return () => {
    if (unlockShort) unlockShort();
    unlock();
  };
}

function listedSockets(): string {
  try {
    return new TextDecoder().decode(builtin("fs").readFileSync("/proc/net/unix"));
  } catch {
    return ""; // a sandbox may hide it
  }
}

async function listen(path: string): Promise<Unlock> {
  const server = builtin("net").createServer((socket) => socket.destroy());
  await new Promise<void>((resolve, reject) => server.on("error", reject).listen({ path, exclusive: true }, resolve));
  server.unref();
  return () => server.close();
}
