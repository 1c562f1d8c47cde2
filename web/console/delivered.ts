// The console's bundle has this file in place of the client's delivered.ts (see build.mjs). The client rejects a message
// with invalid JSON, and the node then treats it as failed. The tail must show that message, and change nothing.
import type { Delivered } from "../src/index.ts";
import { type Job, toDelivered as toDecoded } from "../src/layers/queues/delivered.ts";

export * from "../src/layers/queues/delivered.ts";

export function toDelivered(job: Job, value?: unknown): Delivered {
  try {
    return toDecoded(job, value);
  } catch {
    return toDecoded(job, job.body);
  }
}
