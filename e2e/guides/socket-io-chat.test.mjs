// "A chat without a server". The program is one member, and comes and goes while the crowd talks.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Arrivals } from "./arrivals.mjs";
import { putToWork } from "./story.mjs";

const speakerEvery = 12;

test("docs/socket-io.md, the chat", (t) =>
  putToWork(t, async (stage) => {
    stage.write("chat.mjs", stage.block("docs/socket-io.md", "js", "// chat.mjs"));
    await stage.startNode();
    const members = new Map();
    const joins = new Arrivals();
    let checks = 0;

    async function prepare(peer) {
      const name = `peer ${peer.index}`;
      const room = await peer.me.join("lobby", { state: { name } });
      const heard = new Arrivals();
      const lastOf = new Map();
      const faults = [];
      room.on("gap", () => faults.push("a gap"));
      room.on("message", ({ member, value }) => {
        heard.add(value.text);
        const last = lastOf.get(member.state.name);
        if (last && value.number !== last + 1) faults.push(`${value.text} came after line ${last}`);
        lastOf.set(member.state.name, value.number);
      });
      members.set(peer, { room, heard, faults });
      joins.add(name);
      // The first member only listens, and times the others' lines.
      if (peer.index === 0 || (peer.index > 2 && peer.index % speakerEvery !== 0)) return undefined;
      // The first peers join at once, in any order.
      await joins.of("peer 0");
      let number = 0;
      return async () => {
        number++;
        const text = `line ${number} of ${name}`;
        await room.broadcast({ type: "chat", text, number });
        await [...members].find(([{ index }]) => index === 0)[1].heard.of(text);
      };
    }

    async function check(run, crowd) {
      checks++;
      const present = crowd.peers.filter(({ gone }) => !gone).map((peer) => members.get(peer));
      run.child.stdin.write(`typed ${checks}\n`);
      await Promise.all(present.map(({ heard }) => heard.of(`typed ${checks}`)));
      await present[0].room.broadcast({ type: "chat", text: `shown ${checks}` });
      await run.prints(new RegExp(`^peer 0: shown ${checks}$`, "m"));
      assert.deepEqual(
        present.flatMap(({ faults }) => faults),
        [],
      );
    }

    return {
      pause: 1500,
      start: () => stage.start([process.execPath, "chat.mjs", "Ann"]),
      serving: /\d+ others are here/,
      stop(run) {
        run.child.stdin.end();
        return run.ended;
      },
      prepare,
      check,
    };
  }));
