import { builtin } from "../base/builtins.ts";

/** Replaces a file in a directory, atomically and durably. */
export function replaceFile(directory: string, name: string, data: Uint8Array): void {
  const fs = builtin("fs");
  const path = `${directory}/${name}`;
  flushed(fs.openSync(`${path}.new`, "w", 0o600), data);
  fs.renameSync(`${path}.new`, path);
  flushDirectory(directory);
}

export function flushDirectory(directory: string): void {
  if (builtin("os").platform() !== "win32") flushed(builtin("fs").openSync(directory, "r"));
}

function flushed(file: number, data?: Uint8Array): void {
  const fs = builtin("fs");
  try {
    if (data) fs.writeFileSync(file, data);
    fs.fsyncSync(file);
  } finally {
    fs.closeSync(file);
  }
}
