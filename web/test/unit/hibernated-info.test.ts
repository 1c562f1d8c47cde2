// The claim `info` outlasts a Durable Object's hibernation, with its large integers.
import assert from "node:assert/strict";
import { test } from "node:test";
import { parseJson } from "../../src/base/exact-json.ts";
import { SocketState } from "../../src/cloudflare/socket-state.ts";
import { Roster } from "../../src/layers/rooms/roster.ts";

const info = { role: "teacher", id: 9007199254740993n };
const stored = (value) => JSON.parse(JSON.stringify(value));

test("a socket that is taken over has the info of its login and of its senders", () => {
  const before = new SocketState(undefined);
  const fields = '"user":"ann","info":{"role":"teacher","id":9007199254740993}';
  before.observe(`{"id":1,"type":"response","from":"mn:/session","body":{"code":200,${fields}}}`);
  before.observe(`{"id":0,"type":"update","from":"mn:/session","body":{"handle":1,"peer":"runtime://a/b",${fields}}}`);
  const replayed = new SocketState(undefined, stored(before.save())).replay('{"id":1}');
  assert.deepEqual(
    replayed.filter((data) => typeof data === "string").map((text) => parseJson(text).body),
    [
      { code: 200, user: "ann", info },
      { handle: 1, peer: "runtime://a/b", user: "ann", info },
    ],
  );
});

test("a restored room has the info of its members", () => {
  const [before, after] = [0, 1].map(() => new Roster({ id: "self" }, undefined, undefined, assert.fail));
  before.setOwnInfo(info);
  before.update({ type: "member", number: 1, id: "runtime://a/b/rooms/1", address: "hyperty://a/ann", info });
  after.restore(stored(before.save()));
  assert.deepEqual(
    after.lists.members.map((member) => member.info),
    [info, info],
  );
});
