// A join that follows the first login in its flight, on a socket that ends before the answers arrive.
import assert from "node:assert/strict";
import { test } from "node:test";
import { startRouter } from "../../../internal/testbed/router.mjs";
import { collect, open } from "./clients.mjs";
import { loginConfig, sign } from "./login-config.mjs";
import { freePort, startNode } from "./message-node.mjs";

const rights = [{ pattern: "#", send: true, consume: true }];

function next(room, event) {
  return new Promise((resolve) => room.on(event, resolve));
}

for (const login of ["a token", "no token"]) {
  test(`a member with ${login} returns if it was removed before its second socket`, { timeout: 40_000 }, async (t) => {
    const token = login === "a token" ? sign({ sub: "ann", rights }) : undefined;
    const config = token ? ["--config", loginConfig(t)] : [];
    const node = await startNode(await freePort(), "localhost", [...config, "--room-grace", "1s"]);
    t.after(() => node.stop());
    const router = await startRouter(t, node.port);
    const near = await open(t, node.url, { token, direct: false });
    const nearRoom = await near.join("team");

    const far = await open(t, `ws://${router.address}/ws`, { token, direct: false });
    router.downlink.delay = 5000;
    const joining = far.join("team");
    await next(nearRoom, "join");
    router.up = false;
    router.cut();
    await next(nearRoom, "leave");
    assert.equal(await Promise.race([joining, "unanswered"]), "unanswered");

    router.downlink.delay = 0;
    router.up = true;
    const [farRoom] = await Promise.all([joining, next(nearRoom, "join")]);
    const got = collect();
    farRoom.on("message", ({ value }) => got.add(value));
    await nearRoom.broadcast("hello");
    assert.deepEqual(await got, ["hello"]);
    await Promise.all([nearRoom.leave(), farRoom.leave()]);
  });
}
