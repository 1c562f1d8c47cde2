// A Mosquitto broker that bridges to the node, with its default settings.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { describe, test } from "node:test";
import { freeAddress } from "../internal/testbed/launcher.mjs";
import { startRouter } from "../internal/testbed/router.mjs";
import { mqtt, startNode } from "./clients.mjs";

/** @typedef {import("node:test").TestContext} TestContext */

/**
 * Only the pause before a reconnect is not the default.
 * @param {TestContext} t
 * @param {string} remote
 * @param {string} version
 */
async function startMosquitto(t, remote, version) {
  const [folder, address] = [mkdtempSync(join(tmpdir(), "hyroute-bridge-")), await freeAddress()];
  const config = `listener ${address.split(":")[1]} 127.0.0.1
allow_anonymous true
log_type all
connection hyroute
address ${remote}
${version === "mqttv311" ? "" : `bridge_protocol_version ${version}`}
restart_timeout 1
topic up/# out 1
topic down/# in 1
topic both/# both 2
`;
  writeFileSync(join(folder, "mosquitto.conf"), config);
  const env = { ...process.env, PATH: `${process.env.PATH}:/usr/sbin` };
  const child = spawn("mosquitto", ["-c", join(folder, "mosquitto.conf")], {
    env,
    stdio: ["ignore", "ignore", "pipe"],
  });
  t.after(async () => {
    if (child.kill()) await once(child, "exit");
    rmSync(folder, { recursive: true });
  });
  const log = createInterface({ input: child.stderr });
  return {
    mqtt: address,
    /** Resolves when the log has so many more lines with this text. @param {string} text */
    logs: (text, count = 1) =>
      new Promise((resolve) => {
        let seen = 0;
        log.on("line", (line) => line.includes(text) && ++seen === count && resolve(undefined));
      }),
  };
}

describe("a Mosquitto bridge", { concurrency: true }, () => {
  for (const version of ["mqttv31", "mqttv311", "mqttv50"])
    test(`${version} passes messages both ways, also those sent during an outage`, { timeout: 120_000 }, async (t) => {
      const node = await startNode();
      t.after(() => node.stop());
      const link = await startRouter(t, node.mqtt.split(":")[1]);
      const mosquitto = await startMosquitto(t, link.address, version);
      await mosquitto.logs("Received SUBACK", 2);
      const [here, there] = [await mqtt(node), await mqtt(mosquitto)];
      t.after(() => Promise.all([here.close(), there.close()]));
      await here.subscribe(["up/#", "both/there"]);
      await there.subscribe(["down/#", "both/here"]);

      /** @param {string} name @param {number} count */
      const send = async (name, count) => {
        const bodies = Array.from({ length: count }, (_, i) => `${name} ${i}`);
        for (const [i, body] of bodies.entries()) {
          await here.publish(i % 2 ? "both/here" : "down/a", body, { qos: 1 + (i % 2) });
          await there.publish(i % 2 ? "both/there" : "up/a", body, { qos: 1 + (i % 2) });
        }
        return bodies;
      };
      /** @param {string[]} bodies */
      const expect = async (bodies) => {
        for (const { inbox } of [here, there])
          for (const missing = new Set(bodies); missing.size > 0;) {
            const [{ topic, body }] = await inbox.take(1);
            // The cut may repeat a message of QoS 1.
            assert.ok(missing.delete(body) || !topic.startsWith("both/"), `${body} came twice`);
          }
      };
      await expect(await send("before", 4));

      link.up = false;
      link.cut();
      const during = await send("during", 100);
      const back = mosquitto.logs("Received SUBACK", 2);
      link.up = true;
      await back;
      await expect(during);
      await expect(await send("after", 4));
    });
});
