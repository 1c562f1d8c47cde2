// A clock that stands still while this process is too busy for its timers. The product is not to blame for that time.
const tickTime = 50;

let stalled = 0;
let lastTick = performance.now();
setInterval(() => {
  const now = performance.now();
  stalled += stallUntil(now);
  lastTick = now;
}, tickTime).unref();

/** @param {number} now */
function stallUntil(now) {
  return Math.max(0, now - lastTick - 2 * tickTime);
}

/** In milliseconds. After a stall, sockets may be read before the timer runs. */
export function unstalledNow() {
  const now = performance.now();
  return now - stalled - stallUntil(now);
}
