import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { SocketMonitor } from "../../src/transport/socket-monitor.ts";

/** Returns a monitor that has given up `old`, after a spare has or has not got its handshake. */
function abandon(t: TestContext, spareWorks: boolean) {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const spare = { onmessage: (_greeting) => undefined, send: () => undefined, close: () => undefined };
  const old = { close: t.mock.fn() };
  const nothing = () => "";
  const monitor = new SocketMonitor({
    ping: nothing,
    write: nothing,
    nextUrl: nothing,
    dead: nothing,
    open: () => spare,
  });
  monitor.start("nonce", 0);
  monitor.watchdog.suspect();
  t.mock.timers.tick(300);
  if (spareWorks) spare.onmessage({ data: "handshake" });
  monitor.abandon(old);
  monitor.watchdog.stop();
  return { monitor, closes: () => old.close.mock.callCount() };
}

test("an abandoned socket is closed at once if no spare replaces it", (t) => {
  assert.equal(abandon(t, false).closes(), 1);
});

for (const [name, end] of Object.entries({
  "the spare has logged in": (monitor) => monitor.closeAbandoned(),
  "the client closes": (monitor) => monitor.close(),
  "an attempt's time is over": (_monitor, t) => t.mock.timers.tick(1000),
})) {
  test(`an abandoned socket stays open until ${name}`, (t) => {
    const { monitor, closes } = abandon(t, true);
    t.mock.timers.tick(14_000);
    assert.equal(closes(), 0);
    end(monitor, t);
    assert.equal(closes(), 1);
  });
}
