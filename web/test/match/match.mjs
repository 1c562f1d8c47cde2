import { isDeepStrictEqual } from "node:util";
import { examples } from "../real/doc-examples.mjs";

const [source] = examples("games.md", "js", 0);
const program = new Function("connect", `${source.replace(/^import .*|^export /gm, "")}; return play;`);

/** Plays the program of docs/games.md. A player never loses a decision that all saw, unless it has had a gap since. */
export class Match {
  decisions = 0;
  #members = new Map();
  #name;
  #runtimes;
  #fail;

  constructor(seed, runtimes, fail) {
    this.#name = `match${seed}`;
    this.#runtimes = runtimes;
    this.#fail = fail;
  }

  apply({ do: action, link, coin, direct }) {
    const member = this.#members.get(link);
    if (action === "enter") this.#enter(link, direct);
    if (action === "grab") {
      member.game?.move([link, coin]);
      member.game?.grab(coin);
    }
    if (action === "quit") {
      this.#members.delete(link);
      void member.entered.then(() => member.game?.quit());
    }
  }

  check() {
    const all = [...this.#members.values()].filter(({ room }) => room);
    const hosts = all.filter(({ room }) => room.host?.id === room.self.id);
    if (hosts.length > 1) this.#fail("there are two hosts");
    if (hosts.length === 0) return;
    const listed = hosts[0].room.members.filter(({ readOnly }) => !readOnly);
    const present = listed.map(({ id }) => all.find(({ room }) => room.self.id === id));
    for (const [coin, winner] of Object.entries(hosts[0].coins)) {
      if (!present.every((player) => player?.isCurrent && player.coins[coin] === winner)) continue;
      if (!hosts[0].decided.has(coin)) this.decisions++;
      for (const player of present) player.decided.set(coin, winner);
    }
  }

  /** What keeps the match from being at rest, if anything. */
  get unrest() {
    const views = [...this.#members.values()].map(({ room, coins }) => ({
      complete: room?.complete && room.members.length === this.#members.size,
      hosted: room?.host === room?.members.find(({ readOnly }) => !readOnly),
      members: room?.members.map(({ state }) => state),
      coins: room?.host && coins,
    }));
    const agree = views.every((view) => view.complete && view.hosted && isDeepStrictEqual(view, views[0]));
    return agree ? undefined : JSON.stringify(views);
  }

  #enter(link, direct) {
    const member = { coins: {}, decided: new Map() };
    const join = async (_, options) => {
      const more = { directLimit: direct ? 16 : 0, deadline: 120_000 };
      member.room = await this.#runtimes[link].join(this.#name, { ...options, ...more });
      member.room.on("gap", (gap) => gap.member ?? member.decided.clear());
      // What a former host has decided alone may equal a later decision, which it has yet to see.
      member.room.on("host", () => Object.assign(member, { isCurrent: false }));
      member.room.on("change", () => this.check());
      return member.room;
    };
    const play = program(() => ({ join, close: () => member.room.leave() }));
    member.entered = play(`p${link}`, ({ coins }) => this.#show(link, member, coins))
      .then((game) => Object.assign(member, { game }))
      .catch((error) => this.#fail(error.message));
    this.#members.set(link, member);
  }

  #show(link, member, coins) {
    member.isCurrent ||= coins !== member.coins;
    member.coins = coins;
    for (const [coin, winner] of member.decided)
      if (coins[coin] !== winner)
        this.#fail(`p${link} shows ${coin} for ${coins[coin]}, after all saw it for ${winner}`);
    this.check();
  }
}
