import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freeAddress, Node } from "../../../internal/testbed/launcher.mjs";

/** Starts a node with a data folder, which a test can stop and start again. */
export async function durableNode(t, flags = []) {
  const data = await mkdtemp(join(tmpdir(), "hyroute-"));
  const node = new Node(["--no-web", "--listen", await freeAddress(), "--data", data, ...flags]);
  t.after(() => node.kill().then(() => rm(data, { recursive: true })));
  return node.start();
}
