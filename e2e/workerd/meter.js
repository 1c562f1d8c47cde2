// Counts rows written as Cloudflare bills them: SQLite's own count, which includes indexes and deletes, and alarms.

/** One entry for each row. Module state outlives an object, and reading it wakes none. @type {string[]} */
export const rows = [];
/** The bytes of the binary values in those rows. */
export const written = { bytes: 0 };
let installed = false;

/** Call this before the object's constructor. @param {DurableObjectState} ctx */
export function meter({ storage }) {
  if (installed) return;
  installed = true;
  wrap(storage.sql, "exec", (cursor, query, ...values) => {
    if (cursor.rowsWritten === 0) return;
    rows.push(...Array(cursor.rowsWritten).fill(values[0] ?? query));
    for (const value of values) written.bytes += value?.byteLength ?? 0;
  });
  for (const name of ["setAlarm", "deleteAlarm"]) wrap(storage, name, () => rows.push(name));
}

function wrap(instance, name, observe) {
  const prototype = Object.getPrototypeOf(instance);
  const method = prototype[name];
  prototype[name] = function (...parameters) {
    const result = method.apply(this, parameters);
    observe(result, ...parameters);
    return result;
  };
}
