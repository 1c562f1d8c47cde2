import { type ConnectOptions, connect, HyrouteError, type Runtime } from "../src/index.ts";

/** Connects to the node that served this page from `root`. Its domain is trusted, whatever name it was reached by. */
export async function connectToOwnNode(root: string | URL, options: ConnectOptions): Promise<Runtime> {
  const url = new URL("ws", root);
  try {
    return await connect(url, options);
  } catch (error) {
    if (!(error instanceof HyrouteError) || error.code !== "other-domain") throw error;
    const response = await fetch(new URL(".well-known/protocolstub/default.json", root));
    const catalogue = await response.json();
    return connect(url, { ...options, domain: catalogue.configuration.domain });
  }
}
