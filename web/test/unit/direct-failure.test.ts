import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { AttemptLog } from "../../src/transport/attempt-log.ts";
import { diagnose } from "../../src/transport/direct-failure.ts";

interface Case {
  name: string;
  cause: string;
  turnHelps: boolean;
  says: string;
  refused?: boolean;
  relayOnly?: boolean;
  pathFound?: boolean;
  servers: string[];
  local: string[];
  remote?: string[];
}

/** Writes candidates, each given as "kind address", as signals. */
function signals(list: string[]): string {
  const signal = ([kind, ip]: string[]) => JSON.stringify({ candidate: `candidate:1 1 UDP 9 ${ip} 5000 typ ${kind}` });
  return list.map((text) => signal(text.split(" "))).join("");
}

test("the cause of a failure is the one that Go finds", () => {
  const table = new URL("../../../p2p/testdata/failures.json", import.meta.url);
  for (const row of JSON.parse(readFileSync(table, "utf8")) as Case[]) {
    const iceServers = row.servers.map((urls) => ({ urls }));
    const configuration: RTCConfiguration = { iceServers, iceTransportPolicy: row.relayOnly ? "relay" : "all" };
    const { cause, turnHelps, text } = row.refused
      ? Object.assign(new AttemptLog(), { refused: true }).end(configuration)!
      : diagnose(configuration, signals(row.local), signals(row.remote ?? []), !!row.pathFound);
    assert.deepEqual([cause, turnHelps, text.includes(row.says)], [row.cause, row.turnHelps, true], row.name);
  }
});

test("an attempt that is ended early has not failed", () => {
  assert.equal(new AttemptLog().end({}), undefined);
});
