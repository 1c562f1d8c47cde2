// Finds the hyroute binary for this platform.
import { dirname, join } from "node:path";

interface Manifest {
  version: string;
}

export function findBinary(): string {
  if (process.env.HYROUTE) return process.env.HYROUTE;
  const own: Manifest = require("../package.json");
  const platform = `${process.platform}-${process.arch}`;
  const name = `hyroute-server-${platform}`;
  const path = findManifest(name);
  if (!path) {
    throw new Error(
      `no binary for ${platform} is installed. If the release has the file ${name}-${own.version}.tgz, install that, ` +
        "or install again from your registry with optional dependencies. Otherwise run `go build ./cmd/hyroute` in " +
        "hyroute's source, and put the binary's path in HYROUTE",
    );
  }
  const { version }: Manifest = require(path);
  if (version !== own.version) {
    throw new Error(`hyroute-server is ${own.version}, but ${name} is ${version}: install the same version of both`);
  }
  return join(dirname(path), process.platform === "win32" ? "hyroute.exe" : "hyroute");
}

function findManifest(name: string): string | undefined {
  try {
    return require.resolve(`${name}/package.json`);
  } catch (error) {
    if ((error as { code?: string }).code === "MODULE_NOT_FOUND") return undefined;
    throw error;
  }
}

export function describeSpawnError(error: Error): string {
  return `cannot run the binary (${error.message}): put the path of a working one in HYROUTE, or unset that variable`;
}
