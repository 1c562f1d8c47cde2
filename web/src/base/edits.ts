// The differences between two versions of a JSON value. They are found by comparing, so no change can go unnoticed.

type Key = string | number;
type Container = Record<Key, unknown>;

/** Replaces the value at a path, or with `removed`, splices the list `value` into an array there. */
export type Edit = [path: Key[], value: unknown, removed?: number];

/** Returns the edited value, which reuses the objects of `json` and of the edits. */
export function applyEdits(json: unknown, edits: Edit[]): unknown {
  const root = [json];
  for (const [path, value, removed] of edits) {
    const keys = [0, ...path];
    const key = keys.pop()!;
    const parent = keys.reduce((at: unknown, step) => (at as Container)[step], root);
    if (removed === undefined) (parent as Container)[key] = value;
    else (parent as unknown[]).splice(key as number, removed, ...(value as unknown[]));
  }
  return root[0];
}

/** The edits that turn `json`, a result of `JSON.parse`, into the JSON of `value`. */
export function findEdits(json: unknown, value: unknown): Edit[] {
  const edits: Edit[] = [];
  const path: Key[] = [];

  function compare(old: unknown, now: unknown): void {
    if (Array.isArray(old) && Array.isArray(now)) compareLists(old, now);
    else if (haveSameFields(old, now)) for (const key in old) compareAt(key, old[key], (now as Container)[key]);
    else if (JSON.stringify([old]) !== JSON.stringify([now])) edits.push([[...path], now]);
  }

  function compareAt(key: Key, old: unknown, now: unknown): void {
    if (old === now) return;
    path.push(key);
    compare(old, now);
    path.pop();
  }

  function compareLists(old: unknown[], now: unknown[]): void {
    let positions: Map<unknown, number> | undefined;
    let next = 0;
    for (const [at, item] of now.entries()) {
      const name = nameOf(item);
      let match = next;
      if (name !== undefined && name !== nameOf(old[next])) {
        positions ??= new Map(old.map((other, position) => [nameOf(other), position]));
        match = positions.get(name) ?? -1;
      }
      if (match < next || match >= old.length) {
        edits.push([[...path, at], [item], 0]);
        continue;
      }
      if (match > next) edits.push([[...path, at], [], match - next]);
      compareAt(at, old[match], item);
      next = match + 1;
    }
    if (next < old.length) edits.push([[...path, now.length], [], old.length - next]);
  }

  compare(json, value);
  return edits;
}

/** An object in a list is recognised by its first field, so that removing one does not change all that follow. */
function nameOf(item: unknown): unknown {
  if (!isPlain(item)) return undefined;
  for (const key in item) return typeof item[key] === "string" || Number.isFinite(item[key]) ? item[key] : undefined;
  return undefined;
}

/** Also in the same order. JSON has no undefined fields. */
function haveSameFields(old: unknown, now: unknown): old is Container {
  if (!isPlain(old) || !isPlain(now)) return false;
  const keys = Object.keys(old);
  let count = 0;
  for (const key in now) {
    if (now[key] === undefined) continue;
    if (key !== keys[count] || typeof now[key] === "function") return false;
    count++;
  }
  return count === keys.length;
}

function isPlain(value: unknown): value is Container {
  if (typeof value !== "object" || value === null) return false;
  return Object.getPrototypeOf(value) === Object.prototype && typeof (value as Container).toJSON !== "function";
}
