import assert from "node:assert/strict";
import { test } from "node:test";
import { Meter } from "../../src/transport/meter.ts";

// A sender with an endless backlog, as in internal/pacing/meter_test.go. Times are in ms, and rates in bytes per ms.
class Link {
  now = 0;
  freeAt = 0;
  longestWait = 0;
  echoes = [];
  othersQueue = () => 0;

  constructor(rate, roundTrip) {
    this.rate = rate;
    this.meter = new Meter((id) => {
      this.carry(4);
      this.echoes.push({ id, at: this.freeAt + roundTrip + this.othersQueue() });
    });
    this.meter.start(this.now);
    this.awaitEcho();
  }

  carry(size) {
    this.freeAt = Math.max(this.freeAt, this.now) + size / this.rate;
    this.longestWait = Math.max(this.longestWait, this.freeAt - this.now);
  }

  awaitEcho() {
    const { id, at } = this.echoes.shift();
    this.now = Math.max(this.now, at);
    this.meter.echoed(this.now, id);
  }

  // Sends for a time, and returns the share of the rate that it used.
  run(duration) {
    const began = this.now;
    let sent = 0;
    while (this.now - began < duration) {
      this.meter.advance(this.now);
      if (this.meter.full) {
        this.awaitEcho();
        continue;
      }
      const size = this.meter.packetSize;
      this.carry(size);
      this.meter.sent(this.now, size);
      sent += size;
    }
    return sent / (this.rate * (this.now - began));
  }
}

test("the budget holds its share beside other programs' traffic", () => {
  const queues = [700, 0, 600, 1500, 700, 800, 700];
  const link = new Link(40, 80);
  link.othersQueue = () => queues[Math.floor(link.now / 500) % queues.length];
  const rate = link.run(600_000) * link.rate;
  assert.ok(rate > 12, `the link moved ${rate} bytes a ms`);
});

test("the slowest link keeps no room for other traffic", () => {
  const link = new Link(8, 80);
  link.othersQueue = () => 1500;
  link.run(20_000);
  link.othersQueue = () => 0;
  link.run(5000);
  link.longestWait = 0;
  link.run(4000);
  assert.ok(link.longestWait < 1600, `a message waited ${link.longestWait} ms`);
});

test("the budget follows a link that slows down", () => {
  const link = new Link(125, 50);
  link.run(10_000);
  link.rate = 8;
  link.run(20_000);
  link.longestWait = 0;
  link.run(60_000);
  assert.ok(link.longestWait < 1000, `a message waited ${link.longestWait} ms`);
});
