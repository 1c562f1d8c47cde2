import type { Explanation, Room, Runtime } from "../src/index.ts";
import { Clock, now } from "./clock.ts";
import { type Person, personOf } from "./profile.ts";

/** Another member of the room, or an address outside it that this page talks to. */
export interface Peer extends Person {
  name: string;
  inRoom: boolean;
  user?: string;
  runtime?: string;
  offline?: boolean;
  /** Measuring also opens the direct connection before anyone has typed. */
  clock?: Clock;
  route?: Explanation;
}

const maxMeasured = 15;
const refreshInterval = 1000;

/** Tracks whom this page talks to, and the route to each. Emits `change`. */
export class Peers extends EventTarget {
  room: Room | undefined;
  /** Whether this page has the server, and thus the relay. */
  connected = false;
  readonly #me: Runtime;
  readonly #known = new Map<string, Peer>();
  #chosen = "";

  constructor(me: Runtime) {
    super();
    this.#me = me;
    me.on("path", this.#refresh);
    me.on("status", ({ kind, status }) => {
      if (kind === "node") this.connected = status === "live";
      this.#changed();
    });
    me.on("presence", ({ peer: runtime, status }) => {
      for (const peer of this.all) if (peer.runtime === runtime) peer.offline = status !== "live";
      this.#changed();
    });
    setInterval(this.#refresh, refreshInterval);
  }

  get all(): Peer[] {
    return [...this.#known.values()];
  }

  /** The one address that messages go to. Undefined means the whole room. */
  get chosen(): Peer | undefined {
    return this.#known.get(this.#chosen);
  }

  choose(address: string): void {
    this.#chosen = address;
    this.#update();
    this.dispatchEvent(new Event("choose"));
  }

  enter(room: Room): void {
    this.room = room;
    room.on("change", () => this.#update());
    this.#update();
  }

  person(address: string): Person {
    return this.#known.get(address) ?? personOf({ address });
  }

  /** How long ago a peer's clock showed `time`, if its offset is known. */
  since(address: string, time: number): number | undefined {
    const ahead = this.#known.get(address)?.clock?.ahead;
    return ahead === undefined ? undefined : Math.max(0, now() - (time - ahead));
  }

  #update(): void {
    const others = this.room?.status === "closed" ? [] : (this.room?.others ?? []);
    // After a reload, this page's previous membership lingers for a moment.
    const members = others.filter(({ address }) => address !== this.#me.address);
    const wanted = new Map<string, Peer>(
      members.map((m) => [m.address, { ...personOf(m), inRoom: true, user: m.user, runtime: m.runtime }]),
    );
    if (this.#chosen && !wanted.has(this.#chosen)) {
      wanted.set(this.#chosen, { ...this.person(this.#chosen), inRoom: false });
    }
    for (const { address, clock } of this.all) {
      if (wanted.has(address)) continue;
      clock?.stop();
      this.#known.delete(address);
    }
    for (const [address, current] of wanted) {
      const peer: Peer = Object.assign(this.#known.get(address) ?? {}, current);
      this.#known.set(address, peer);
      if (members.length <= maxMeasured || address === this.#chosen) peer.clock ??= new Clock(this.#me, address);
    }
    this.#changed();
    void this.#refresh();
  }

  readonly #refresh = async (): Promise<void> => {
    const explain = async (peer: Peer): Promise<void> => {
      peer.route = await this.#me.explain(peer.address).catch(() => undefined);
      peer.runtime = peer.route?.peer ?? peer.runtime;
    };
    await Promise.all(this.all.filter(({ clock }) => clock).map(explain));
    this.#changed();
  };

  #changed(): void {
    this.dispatchEvent(new Event("change"));
  }
}
