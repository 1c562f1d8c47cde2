// The API of hyroute-server. It is compiled to CommonJS, which every test runner loads without set-up.
import { findBinary } from "./binary.ts";
import { Lifecycle } from "./lifecycle.ts";
import { checkOptions } from "./options.ts";
import { PortReservations } from "./ports.ts";
import type { Environment, Launch } from "./protocol.ts";
import { readTokenSettings, signToken, type TokenSettings, withSecret } from "./token.ts";
import type { LocalNode, NodeOptions } from "./types.ts";

export type { Claims, LocalNode, NodeOptions, Ports, Right } from "./types.ts";

/**
 * Starts a real node on a free loopback port, and resolves when it is ready. A bad configuration rejects with the
 * node's own message. The node does not keep this process alive, and ends with it, even if it is killed.
 */
export async function startNode(options: NodeOptions = {}): Promise<LocalNode> {
  checkOptions(options);
  const binary = findBinary();
  const config = withSecret(options.config);
  // Unlike the flag, the variable yields to any storage that the options name.
  const env = { ...inheritedEnvironment(), HYROUTE_MEMORY: "true", ...options.env };
  const reservations = new PortReservations();
  const flags = await reservations.assign([`--listen=127.0.0.1:${options.port ?? 0}`, ...(options.flags ?? [])]);
  const launch: Launch = { binary, config, data: options.data, flags, env, cwd: process.cwd() };
  const lifecycle = new Lifecycle(launch, options.log);
  let tokenSettings: TokenSettings | undefined;
  const stop = () => lifecycle.stop().finally(() => reservations.release());

  const url = await lifecycle.start().catch(async (error) => {
    await stop();
    throw error;
  });
  const { listen, ...ports } = reservations.ports;
  return {
    url,
    httpUrl: new URL(url).origin.replace(/^ws/, "http"),
    port: listen!,
    ports,
    token(claims) {
      tokenSettings ??= readTokenSettings(launch);
      return signToken(claims, tokenSettings);
    },
    stop,
    kill: () => lifecycle.kill(),
    async restart() {
      await lifecycle.start();
      tokenSettings = undefined; // the file may have changed
    },
  };
}

/** Leaves out the variables that set flags: a shell's HYROUTE_DATA must not lead a test to real data. */
function inheritedEnvironment(): Environment {
  return Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith("HYROUTE_")));
}
