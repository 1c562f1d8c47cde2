// Copies of what a server build leaves behind in node_modules. build.mjs writes the script.

/** hyroute.wasm, compressed with Brotli, in Base64. */
export function moduleCopy(): string;

/** A function for each dependency of the package, which evaluates it and returns its exports. */
export const packageCopies: Record<"ws" | "socks" | "https-proxy-agent", () => unknown>;
