// A clock that stands still while this process is too busy for its timers. The product is not to blame for that time.
const tickTime = 50;

let stalled = 0;
let lastTick = performance.now();
setInterval(() => {
  const now = performance.now();
  stalled += Math.max(0, now - lastTick - 2 * tickTime);
  lastTick = now;
}, tickTime).unref();

/** In milliseconds. */
export function unstalledNow() {
  return performance.now() - stalled;
}
