/** Members, also released ones, that get each confirmed HTTP broadcast or a gap. A trace's grab is a broadcast. */
export class Audience {
  confirmed = 0;
  #members = new Map();
  #calls = 0;
  #pending = 0;
  #name;
  #site;
  #runtimes;
  #fail;

  constructor(seed, site, runtimes, fail) {
    this.#name = `audience${seed}`;
    this.#site = site;
    this.#runtimes = runtimes;
    this.#fail = fail;
  }

  apply({ do: action, link }) {
    if (action === "enter") this.#enter(link).catch((error) => this.#fail(error.message));
    else if (action === "grab" && this.#pending < 2) void this.#broadcast();
  }

  /** What some member has yet to get, if anything. */
  get unrest() {
    if (this.#pending > 0) return "a call is pending";
    for (const [link, { owed, got, excused }] of this.#members) {
      const missing = owed.filter((number) => number > excused && !got.has(number));
      if (missing.length > 0) return `p${link} has had no gap, and lacks the broadcasts ${missing}`;
    }
    return undefined;
  }

  async #enter(link) {
    const room = await this.#runtimes[link].join(this.#name, { deadline: 120_000 });
    const member = { owed: [], got: new Set(), excused: 0 };
    room.on("message", ({ value }) => member.got.add(Number(value)));
    room.on("gap", () => Object.assign(member, { excused: this.#calls }));
    this.#members.set(link, member);
  }

  async #broadcast() {
    this.#calls++;
    const number = this.#calls;
    const present = [...this.#members.values()];
    this.#pending++;
    const answer = await this.#site.call("POST", `rooms/${this.#name}/broadcast`, `${number}`);
    this.#pending--;
    if (!answer?.recipients) return;
    this.confirmed++;
    for (const { owed } of present) owed.push(number);
  }
}
