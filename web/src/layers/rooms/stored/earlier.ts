// Keeps a runtime's changes to a log in order when they take different ways: from the previous page, without an open
// log, and through one.
import type { Port } from "../../port.ts";

const unsettled = new WeakMap<Port, Map<string, Promise<unknown>>>();

/** Resolves when the changes that were noted so far have settled. Undefined if there are none. */
export function earlierChanges(port: Port, room: string): Promise<unknown> | undefined {
  return unsettled.get(port)?.get(room);
}

/** Notes a change that later ones must wait for. */
export function noteChange(port: Port, room: string, outcome: Promise<unknown>): void {
  const byRoom = unsettled.get(port) ?? new Map<string, Promise<unknown>>();
  const all: Promise<unknown> = Promise.allSettled([byRoom.get(room), outcome]).then(
    () => byRoom.get(room) === all && byRoom.delete(room),
  );
  unsettled.set(port, byRoom.set(room, all));
}
