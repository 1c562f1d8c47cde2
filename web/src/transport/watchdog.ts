import type { Timer } from "../base/async.ts";

// The timing of docs/internals/protocol.md, Dead sockets, in ms. stubs/watchdog.go has the same values.
const idleProbe = 12_000;
const answerLate = 500; // silence after a send, until the probe
const probeWait = 1250;
const urgentProbeWait = 600; // when something else already suggests that the network changed
const maxProbeWait = 30_000;
const giveUpAfter = 10_000; // even though no other socket can be opened
const giveUpOnHang = 30_000; // while all dials hang, as those to an overloaded node do
const idleSpareAfter = 5000; // the pause before the spare, if silence is the only reason for the probe
const idleSpareSpread = 1000; // a random part of this is added
const spareTrips = 8; // round trips that are taken off, so that a long link is replaced in time
const firstDialLimit = 1000; // about doubles
const redialPause = 250;
const lastChance = 50; // lets a program that was paused read what has arrived
const delayHalfLife = 120_000;
const shortLife = 1000;
const acksPerProbe = 16;

/** The ms that are allowed for a message of `size` bytes. The node scales the sizes that it announces to this rate. */
export function transferTime(size: number): number {
  return size / 24;
}

export interface WatchdogHooks {
  probe(): void;
  /** The socket's round trip, or 0 if it is unknown. */
  roundTrip(): number;
  /** Opens a spare socket. `settled` is told whether it works. Returns a function that closes it. */
  dial(settled: (works: boolean) => void): () => void;
  /** The socket is dead. A spare that works is now the caller's. */
  dead(silentFor: number): void;
}

/** A probe that is waiting for any message from the node. */
interface Probe {
  began: number;
  wait: number;
  busyUntil: number;
  due: number;
  /** The wait if no spare works. */
  giveUp: number;
  /** When the first spare is dialled. */
  dialAt: number;
  /** Set when the spare works: the earliest time for a verdict. */
  spareDue?: number;
  final?: boolean;
  paused?: boolean;
  dialTimer?: Timer;
  closeSpare?: () => void;
}

/**
 * Tells a dead socket from a slow one. When there is a reason for doubt it probes the node, and opens a spare socket
 * beside the old one. The old one is dead if the spare works while the probe stays unanswered. A timer that fires late
 * therefore only delays the verdict.
 */
export class Watchdog {
  readonly #hooks: WatchdogHooks;
  #idle = 0; // silence after which the node is probed without any other reason; 0 while there is no socket
  #startedAt = 0;
  #heardAt = 0;
  #sentAt = 0; // of the first send since the node was last heard
  #busyUntil = 0; // large messages may occupy a slow link until then
  #announcedUntil = 0; // the next message may take until then
  #patientUntil = 0; // an answer is not yet late
  #acks = 0; // sent since the last probe
  #recheck = false; // the next short silence is probed; see suspect
  #delay = 0; // the slowest recent answer to a probe
  #delayAt = 0;
  #probe: Probe | undefined;
  #timer: Timer | undefined;
  #firesAt = 0;

  constructor(hooks: WatchdogHooks) {
    this.#hooks = hooks;
  }

  /** Watches a new socket. `silence` is what a node that sends heartbeats gave as its limit, or 0. */
  start(silence: number): void {
    this.#idle = Math.min(idleProbe, Math.max(silence - urgentProbeWait, silence * 0.75) || idleProbe);
    this.#startedAt = this.#heardAt = performance.now();
    this.#sentAt = this.#busyUntil = this.#announcedUntil = 0;
    this.#recheck = false;
    this.#wakeAt(this.#heardAt + this.#idle);
  }

  stop(): void {
    this.#idle = 0;
    this.#endProbe();
    clearTimeout(this.#timer);
  }

  /** A message of `size` bytes came. On a slow link the next one may take as long as such a one does. */
  heard(size: number): void {
    const now = performance.now();
    const probe = this.#probe;
    this.#heardAt = now;
    this.#sentAt = 0;
    this.#announcedUntil = 0;
    if (probe) {
      if (!probe.paused && now < this.#firesAt + redialPause) this.#learn(now - probe.began);
      this.#endProbe();
    }
    this.#expectLarge(size);
    if (probe || this.#firesAt < now) this.#wakeAt(now + this.#idle);
    if (this.#recheck) this.expectAnswer();
  }

  /** The node says that a message of `size` bytes is on its way. */
  announced(size: number): void {
    const probe = this.#probe;
    this.#announcedUntil = performance.now() + transferTime(size);
    if (!probe?.spareDue) return;
    probe.spareDue = Math.max(probe.spareDue, this.#announcedUntil);
    this.#scheduleVerdict(probe);
  }

  /**
   * Notes a session frame. One with payload or a PING asks for an answer. Acknowledgements get none, so only a run of
   * them is worth a probe.
   */
  sentFrame(asksAnswer: boolean): void {
    if (asksAnswer || ++this.#acks >= acksPerProbe) this.expectAnswer();
  }

  /**
   * Notes how long a node that has restarted took to answer. If it is that busy with returning clients, their probes
   * and spare sockets would only add to its work.
   */
  reopenRefused(after: number): void {
    this.#patientUntil = performance.now() + Math.min(2 * after, giveUpAfter);
  }

  /**
   * Has the node probed at once, or shortens the wait for a probe that is out. One more probe follows at the next
   * silence: what seems to answer the first may have waited since before the network changed, as after sleep.
   */
  suspect(): void {
    this.#recheck = true;
    const probe = this.#probe;
    if (probe) {
      probe.wait = Math.min(probe.wait, performance.now() - probe.began + urgentProbeWait + 2 * this.#recentDelay());
      probe.giveUp = giveUpAfter;
      this.#dialWithin(probe, this.#sparePause(probe));
      if (!probe.final) this.#scheduleVerdict(probe);
    } else if (this.#idle) this.#begin("urgent");
  }

  #expectLarge(size: number): void {
    if (transferTime(size) <= answerLate) return;
    this.#busyUntil = Math.max(this.#busyUntil, performance.now() + Math.min(transferTime(size), maxProbeWait));
  }

  // The time within which an answer normally comes.
  get #usualDelay(): number {
    return 1.5 * this.#hooks.roundTrip();
  }

  get #hasHeartbeats(): boolean {
    return this.#idle < idleProbe;
  }

  /** Notes a send that the node must answer. */
  expectAnswer(): void {
    if (this.#probe) this.#dialWithin(this.#probe, answerLate + this.#sparePause(this.#probe));
    if (this.#sentAt || this.#probe) return;
    const now = performance.now();
    this.#sentAt = now;
    if (this.#firesAt > now + answerLate || this.#firesAt < now) this.#wakeAt(now + answerLate);
  }

  // Callers also set an overdue timer again: a hidden page runs timers that timers have set only once a minute.
  #wakeAt(time: number): void {
    if (!this.#idle) return;
    clearTimeout(this.#timer);
    this.#firesAt = time;
    this.#timer = setTimeout(this.#check, Math.ceil(time - performance.now()));
  }

  readonly #check = (): void => {
    const now = performance.now();
    const probe = this.#probe;
    if (!probe) {
      const idleAt = this.#heardAt + this.#idle;
      const lateAt = Math.max(this.#sentAt, this.#patientUntil) + Math.max(answerLate, this.#usualDelay);
      const due = Math.min(idleAt, this.#sentAt ? lateAt : idleAt);
      if (now < due) {
        this.#wakeAt(due);
        return;
      }
      this.#recheck = false;
      if (now >= idleAt && this.#hasHeartbeats) this.#begin("urgent");
      else this.#begin(this.#sentAt ? "late" : "idle");
      return;
    }
    probe.paused ||= now > this.#firesAt + redialPause;
    if (now >= probe.due && probe.final) {
      // Perhaps every socket on this network stalls for so long.
      if (this.#heardAt < this.#startedAt + shortLife) this.#learn(Math.max(redialPause, 2 * this.#recentDelay()));
      clearTimeout(probe.dialTimer);
      this.#probe = undefined;
      this.#hooks.dead(now - this.#heardAt);
      return;
    }
    if (now >= probe.due) Object.assign(probe, { due: now + lastChance, final: true });
    this.#wakeAt(Math.min(probe.due, now + answerLate));
  };

  #begin(reason: "idle" | "late" | "urgent"): void {
    const began = performance.now();
    const base = reason === "urgent" ? urgentProbeWait : probeWait;
    const wait = Math.min(base + 2 * this.#recentDelay(), maxProbeWait);
    const busyUntil = Math.max(this.#busyUntil, this.#announcedUntil);
    const giveUp = reason === "urgent" || this.#hasHeartbeats ? giveUpAfter : giveUpOnHang;
    const probe: Probe = { began, wait, busyUntil, giveUp, due: Infinity, dialAt: Infinity };
    this.#probe = probe;
    this.#acks = 0;
    this.#hooks.probe();
    this.#scheduleVerdict(probe);
    // Without the idle pause, a node that pauses would get a spare from each of its clients.
    const idlePause = idleSpareAfter + idleSpareSpread * Math.random() - spareTrips * this.#hooks.roundTrip();
    this.#dialWithin(probe, Math.max(this.#sparePause(probe), reason === "idle" ? idlePause : 0));
  }

  #sparePause(probe: Probe): number {
    return Math.max(probe.wait / 3, this.#usualDelay);
  }

  // Brings the first dial forward, unless it is due sooner.
  #dialWithin(probe: Probe, pause: number): void {
    const dialAt = performance.now() + pause;
    if (dialAt >= probe.dialAt) return;
    probe.dialAt = dialAt;
    this.#openSpare(probe, pause, Math.max(firstDialLimit, 2 * this.#sparePause(probe)));
  }

  // Attempts are short at first, because one that began before the new network was up never ends by itself.
  #openSpare(probe: Probe, pause: number, limit: number): void {
    clearTimeout(probe.dialTimer);
    probe.closeSpare?.();
    probe.dialTimer = setTimeout(() => {
      const dialled = performance.now();
      const nextLimit = limit * (1.5 + Math.random()); // with jitter, so that the clients of a slow node spread out
      probe.dialTimer = setTimeout(() => this.#openSpare(probe, redialPause, nextLimit), limit);
      probe.closeSpare = this.#hooks.dial((works) => {
        if (!works) {
          probe.giveUp = giveUpAfter;
          if (!probe.final) this.#scheduleVerdict(probe);
          return this.#openSpare(probe, redialPause, limit);
        }
        clearTimeout(probe.dialTimer);
        // A network that took so long for the handshake may take as long again for the answer.
        probe.spareDue = Math.max(probe.busyUntil, 2 * performance.now() - dialled);
        this.#scheduleVerdict(probe);
      });
    }, pause);
  }

  #scheduleVerdict(probe: Probe): void {
    const withoutSpare = Math.max(probe.began + probe.giveUp, probe.busyUntil);
    probe.due = Math.max(probe.began + probe.wait, probe.spareDue ?? withoutSpare);
    probe.final = false;
    this.#wakeAt(Math.min(probe.due, performance.now() + answerLate));
  }

  #endProbe(): void {
    clearTimeout(this.#probe?.dialTimer);
    this.#probe?.closeSpare?.();
    this.#probe = undefined;
  }

  #recentDelay(): number {
    return this.#delay * 2 ** ((this.#delayAt - performance.now()) / delayHalfLife);
  }

  #learn(delay: number): void {
    this.#delay = Math.max(delay, this.#recentDelay());
    this.#delayAt = performance.now();
  }
}
