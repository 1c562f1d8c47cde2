// "Handlers on your server". The crowd reads the history and says lines, and the page's own client is among it.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Arrivals } from "./arrivals.mjs";
import { isInDoubt, putToWork } from "./story.mjs";

const server = "hyperty://localhost/chat-server";
const speakerEvery = 12;

test("docs/socket-io.md, handlers on a server", (t) =>
  putToWork(t, async (stage) => {
    for (const name of ["server.mjs", "client.mjs"]) {
      stage.write(name, stage.block("docs/socket-io.md", "js", `// ${name}`));
    }
    await stage.startNode();
    const members = new Map();
    let client;
    let checks = 0;

    async function prepare(peer) {
      const { me, index } = peer;
      const room = await me.join("moderated");
      const heard = new Arrivals();
      const ids = [];
      room.on("message", ({ value }) => {
        heard.add(value.text);
        ids.push(value.id);
      });
      members.set(peer, { heard, ids });
      let count = 0;
      return async () => {
        count++;
        if ((index + count) % speakerEvery === 0) {
          const text = `line ${count} of peer ${index}`;
          assert.equal((await me.request(server, { type: "say", text })).value, "ok");
          await heard.of(text);
        } else {
          const { value: history } = await me.request(server, { type: "history" });
          assert.ok(history.length <= 50 && history.every(({ user }) => user === "guest"));
        }
      };
    }

    async function check(_, crowd) {
      checks++;
      client ??= await stage.start([process.execPath, "client.mjs"]);
      client.child.stdin.write(`typed ${checks}\n${"x".repeat(501)}\n`);
      await client.prints(new RegExp(`^guest: typed ${checks}$`, "m"));
      await client.prints(new RegExp(`(not sent: at most 500 characters\\n.*){${checks}}`, "s"));
      for (const peer of crowd.peers.filter(({ gone }) => !gone)) {
        const { heard, ids } = members.get(peer);
        await heard.of(`typed ${checks}`);
        assert.equal(new Set(ids).size, ids.length, `peer ${peer.index} got a line twice`);
      }
    }

    return {
      pause: 2000,
      start: () => stage.start([process.execPath, "server.mjs"]),
      serving: /the server is ready/,
      waiting: /in use by another runtime/,
      mayFailInCrash: isInDoubt,
      prepare,
      check,
    };
  }));
