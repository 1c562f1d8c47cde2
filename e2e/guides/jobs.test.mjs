// Workers in JavaScript and Go take turns through ten deploys, and so do the replicas that answer requests.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { test } from "node:test";
import { promisify } from "node:util";
import { Arrivals } from "./arrivals.mjs";
import { root } from "./stage.mjs";
import { putToWork } from "./story.mjs";

const page = "docs/jobs.md";

test(page, (t) =>
  putToWork(t, async (stage) => {
    stage.write("worker.mjs", stage.block(page, "js", "// worker.mjs"));
    stage.write("replica.mjs", stage.block(page, "js", "// replica.mjs"));
    const source = stage.write("main.go", stage.block(page, "go", "package main"));
    const binary = join(stage.folder, "worker");
    await promisify(execFile)("go", ["build", "-o", binary, source], { cwd: root });
    await stage.startNode(["--data", "data"]);
    const commands = [[process.execPath, "worker.mjs"], [binary]];
    const arrivals = new Arrivals();
    const workers = [];
    const workersOf = new Map();
    let replica;

    async function start() {
      const previous = replica;
      replica = await stage.start([process.execPath, "replica.mjs"]);
      const worker = await stage.start(commands[workers.length % 2]);
      workers.push(worker);
      createInterface(worker.child.stdout).on("line", (line) => {
        const [step, id] = line.split(" ");
        if (step === "begun") workersOf.set(id, [...(workersOf.get(id) ?? []), worker]);
        if (step === "done") arrivals.add(id);
      });
      await replica.prints(/^answering$/m);
      await previous?.stop("SIGTERM");
      assert.equal(previous?.child.exitCode ?? 0, 0, previous?.output);
      return worker;
    }

    async function prepare({ me, index }) {
      let count = 0;
      return async () => {
        const id = `${index}.${++count}`;
        const answered = me.queue("prices").request(id);
        await Promise.all([
          me.queue("exports").send({ id }),
          arrivals.of(id),
          answered.then(
            ({ value }) => assert.deepEqual(value, { fruit: id, cents: 120 }),
            (error) => assert.ok(error.code === "session-reset" && hasRestarted(), error),
          ),
        ]);
      };
    }

    const firstLife = stage.node.child;
    const hasRestarted = () => stage.node.child !== firstLife;

    async function check() {
      if (hasRestarted()) return;
      const wasKilled = ({ child }) => child.signalCode === "SIGKILL";
      const repeated = [...workersOf].filter(([, runs]) => !runs.slice(0, -1).every(wasKilled));
      assert.deepEqual(
        repeated.map(([id]) => id),
        [],
        "these jobs ran twice",
      );
    }

    return { pause: 4000, deploys: 5, start, serving: /^working$/m, prepare, check };
  }),
);
