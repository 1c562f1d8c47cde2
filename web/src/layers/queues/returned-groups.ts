import type { Job } from "./delivered.ts";

// The highest credit. An entry that has outlasted as many others has no follower left.
const maxGroups = 4096;

/** Finds the deliveries that would overtake a failed one of their group. The node takes those back by itself. */
export class ReturnedGroups {
  // By group, the last delivery that was returned or skipped.
  readonly #last = new Map<string, number>();

  add({ group, delivery }: Job): void {
    if (!group) return;
    this.#last.set(group, delivery);
    if (this.#last.size > maxGroups) this.#last.delete(this.#last.keys().next().value!);
  }

  /** Call it for each delivery, in its group's order. */
  skips(job: Job): boolean {
    const last = this.#last.get(job.group ?? "");
    if (last === undefined) return false;
    this.#last.delete(job.group!);
    if (job.follows !== last) return false;
    this.add(job);
    return true;
  }
}
