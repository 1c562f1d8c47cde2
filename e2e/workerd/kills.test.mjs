// workerd is killed while an object has many peers, which are also members of its room. `make kills` runs more seeds.
import assert from "node:assert/strict";
import { it } from "node:test";
import { isDeepStrictEqual } from "node:util";
import { playKills } from "../../web/test/real/store-kills.mjs";
import { build, deploy } from "./deployment.mjs";
import { poll } from "./partner.mjs";

const address = "hyperty://localhost/object-a";

/** A peer in the object's room. */
class Member {
  sent = 0;
  state = { changes: 0 };

  static async join(me) {
    const member = new Member();
    member.room = await me.join("hall", { state: member.state, directLimit: 0 });
    return member;
  }

  /** Sends the object the next number, or changes the member's state. */
  async act(random) {
    const object = this.room.others.find((member) => member.address === address);
    if (object && random.chance(0.7)) return this.room.send(object, ++this.sent);
    this.state = { changes: this.state.changes + 1 };
    return this.room.setState(this.state);
  }
}

/** Each member's messages have come once and in order, and only a `gap` excuses missing ones. */
function checkRoomMessages(log) {
  const latest = new Map();
  let gaps = 0;
  for (const { kind, member, n, run } of log) {
    if (kind === "room gap") gaps++;
    if (kind !== "room") continue;
    const previous = latest.get(member) ?? { n: 0, gaps: 0 };
    const isInOrder = gaps > previous.gaps ? n > previous.n : n === previous.n + 1;
    assert.ok(isInOrder, `room message ${n} of ${member} in run ${run} follows ${previous.n}`);
    latest.set(member, { n, gaps });
  }
  assert.ok(latest.size > 0, "the object got no room message");
}

it("kills of workerd lose and repeat nothing of an object with many peers and a room", async (t) => {
  const site = await deploy(build("e2e/workerd/killed.wrangler.json"), { nodeFlags: ["--room-grace", "30s"] });
  t.after(site.stop);
  const call = async (method) =>
    (await fetch(`${site.workerUrl}/${method}`, { headers: { connection: "close" } })).json();
  /** @type {Map<import("hyroute").Runtime, Member>} */
  const members = new Map();
  await call("members"); // creates the object, which joins
  await playKills(t, {
    address,
    repeats: false,
    connect: (options) => site.client({ encryption: "require", ...options }),
    start: () => site.workerd.start(),
    async kill() {
      await site.workerd.kill();
      assert.equal(site.workerd.child.signalCode, "SIGKILL", site.workerd.output);
    },
    log: () => call("log"),
    async accompany(me, random) {
      if (members.has(me)) await members.get(me).act(random);
      else members.set(me, await Member.join(me));
    },
    async check(peers) {
      const present = peers.map((me) => members.get(me));
      const expected = Object.fromEntries(present.map(({ room, state }) => [room.self.id, state]));
      const listsAll = poll(async () => isDeepStrictEqual(await call("members"), expected));
      await listsAll.catch(async () => assert.deepEqual(await call("members"), expected));
      checkRoomMessages(await call("log"));
    },
  });
});
