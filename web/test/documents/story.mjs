// One seed: a document, its members, their random steps, and the rules of docs/yjs.md#guarantees.
import { setTimeout as sleep } from "node:timers/promises";
import * as Y from "yjs";
import { ignoreScripted, isScripted, Thrower } from "../../../internal/testbed/thrower.mjs";
import { Breach, Dice } from "./seeded.mjs";
import { limits } from "./site.mjs";
import { unstalledNow } from "./stalls.mjs";
import { contains, deletedContentIn, deletes, merge, readUpdates } from "./stored.mjs";

const template = "§";
// Two fit in a small log and one in a quota, but only if the one that it replaces does not count.
const valueSize = 20_000;
const tooBig = 9 << 20;
// What text, deleted items and the entries' overhead may take.
const margin = 8000;
const refusals = ["log-full", "storage-limit", "too-big"];
const hangTime = 300_000;
// In milliseconds: until a small document has no deleted content, and between two looks at its log.
const cleaningTime = 10_000;
const pollTime = 1000;

/** A provider, and what its application has done and seen. */
class Member {
  /** @type {Uint8Array[]} */
  edits = [];
  /** @type {string[]} */
  errors = [];
  /** An error from before the latest edit says nothing about that. */
  errorsBeforeEdit = 0;
  /** The number of restores when it last saw the node. It cannot know of later ones. */
  restores = 0;

  /** @param {string} role @param {import("hyroute/yjs").HyrouteProvider} provider @param {import("hyroute").Runtime} runtime */
  constructor(role, provider, runtime) {
    Object.assign(this, { role, provider, runtime, doc: provider.doc });
    provider.on("error", (error) => isScripted(error.cause) || this.errors.push(error.reason ?? error.code));
    provider.awareness.setLocalState(null);
    this.values = this.doc.getMap("values");
    this.text = this.doc.getText("text");
    this.history = new Y.UndoManager([this.values, this.text], { trackedOrigins: new Set([this]), captureTimeout: 0 });
  }

  /** @param {Uint8Array} update */
  edit(update) {
    this.edits.push(update);
    this.errorsBeforeEdit = this.errors.length;
  }
}

export class Story {
  /** The steps so far. @type {string[]} */
  trace = [];
  /** @type {Member[]} */
  #members = [];
  /** Gets each update at once from where it was made. */
  #truth = new Y.Doc();
  #guestBytes = 0;
  /** @type {Set<number>} */
  #guestClients = new Set();
  #dice;

  /** @param {number} seed @param {import("./site.mjs").Site} site @param {Record<string, import("hyroute").Runtime[]>} pool */
  constructor(seed, site, pool) {
    Object.assign(this, { seed, site, pool });
    this.#dice = new Dice(seed);
    this.thrower = new Thrower(seed, seed % 2 === 0 ? 0 : 15);
    this.small = this.#dice.chance(50);
    this.name = `${this.small ? "small" : "large"}.${seed}`;
    this.secret = this.#dice.chance(12) ? `the secret of seed ${seed}` : undefined;
    this.gc = !this.#dice.chance(25);
    this.roles = ["owner", "owner", "slow", "viewer", ...(this.#dice.chance(30) ? ["guest", "guest", "guest"] : [])];
    if (this.#dice.chance(10)) this.roles.push("closing", "closing");
    if (this.#dice.chance(15)) this.roles.push("stale", "intruder");
  }

  async begin() {
    const roles = this.#dice.chance(30) ? ["owner", "owner"] : ["owner"];
    await this.#step(`open ${roles.length} at once`, () => Promise.all(roles.map((role) => this.#open(role))));
    if (this.seed % 250 !== 0) return;
    const [one, other] = this.#members;
    await this.#step("undo a value that is too big", async () => {
      if (other) await this.#close(other);
      this.#edit(one, () => one.values.set("picture", new Uint8Array(tooBig)));
      await one.provider.whenSaved.catch(() => undefined);
      ignoreScripted(() => one.history.undo());
      await this.#save(one);
      await this.#close(one);
    });
  }

  /** @param {number} steps */
  async act(steps) {
    for (let i = 0; i < steps; i++) await this.#step(...this.#choose());
  }

  async saveAll() {
    for (const member of this.#writers) await this.#step("save", () => this.#save(member));
  }

  /** Makes the document small, and has its writers delete and then stop in some way. The node must stay up. */
  async checkCleaning() {
    if (!this.gc) return;
    await this.#step("open a current owner", () => this.#openCurrent());
    // Some values reach the others only when there is room for them.
    do {
      for (const member of this.#writers) this.#edit(member, () => member.values.clear());
      await this.saveAll();
    } while ((await this.#stored()).getMap("values").size > 0);
    await this.#step("remove all values, and pause", () => this.#checkClean(cleaningTime));

    // A released provider does not clean.
    const authors = this.#writers.filter(({ runtime }) => this.site.versionOf(runtime).name === "current");
    for (let left = 1 + this.#dice.below(4); left > 0; left--) await this.#step(...this.#chooseDeletion(authors));
    const leaveInTurn = async () => {
      while (this.#writers.length > 0) await this.#close(this.#dice.pick(this.#writers));
    };
    const [name, stop, time] = this.#dice.pick([
      ["all pause", () => this.#whenSaved(), cleaningTime],
      ["all leave in turn", leaveInTurn, 0],
      ["all leave at once", () => Promise.all(this.#writers.map((member) => this.#close(member))), 0],
      ["all are killed, and a writer comes", () => this.#killWriters().then(() => this.#openCurrent()), cleaningTime],
    ]);
    await this.#step(name, () => stop().then(() => this.#checkClean(time)));
    if (this.#writers.length === 0) await this.#step("open as owner", () => this.#open("owner"));
  }

  async finish() {
    await this.saveAll();
    const [last] = this.#members.filter(({ role }) => role === "owner");
    for (const member of [...this.#members]) if (member !== last) await this.#step("close", () => this.#close(member));
    if (last?.provider.changeSecret && this.#dice.chance(15))
      await this.#step("change the secret", async () => {
        await last.provider.changeSecret(`another secret of seed ${this.seed}`);
        this.secret = `another secret of seed ${this.seed}`;
        await this.#save(last);
      });
    if (last?.provider.deleteDocument && this.#dice.chance(10))
      await this.#step("delete the document", () => this.#delete(last));
    else if (last) await this.#step("close", () => this.#close(last));
    if (this.guest) await this.#step("the guest saves a note", () => this.#checkQuota());
  }

  abandon() {
    for (const { doc } of this.#members) doc.destroy();
    void this.guest?.then((runtime) => runtime.close());
  }

  get #writers() {
    return this.#members.filter(({ role }) => role !== "viewer");
  }

  /** @param {Member[]} authors @returns {[string, () => unknown]} */
  #chooseDeletion(authors) {
    const member = this.#dice.pick(authors);
    const { text, values, history } = member;
    const paste = () => text.insert(this.#dice.below(text.length + 1), "a password");
    const set = (one) => this.#edit(one, () => one.values.set("note", new Uint8Array(10)));
    const erase = () => text.delete(this.#dice.below(text.length - 3), Math.min(3, text.length));
    const after = (change, deletion) => async () => {
      history.stopCapturing();
      this.#edit(member, change);
      await member.provider.whenSaved;
      ignoreScripted(deletion);
      await sleep(this.#dice.pick([0, 0, 50, 2000]));
    };
    const [name, action] = this.#dice.pick([
      ["paste and erase", after(paste, () => this.#edit(member, erase))],
      ["paste and undo", after(paste, () => history.undo())],
      [
        "replace a value",
        after(
          () => values.set("note", new Uint8Array(20)),
          () => set(member),
        ),
      ],
      ["all set one value", () => authors.forEach(set)],
    ]);
    return [`${member.role} ${this.#members.indexOf(member)}: ${name}`, action];
  }

  /** @returns {[string, () => unknown]} */
  #choose() {
    const member = this.#members[this.#dice.below(this.#members.length)];
    const [kind, role] = [this.#dice.below(100), this.roles[this.#dice.below(this.roles.length)]];
    if (!member || (kind < 20 && this.#members.length < 3)) return [`open as ${role}`, () => this.#open(role)];
    const { provider, values, text, history } = member;
    const key = `${member.role === "guest" ? "guest" : "owner"} ${this.#dice.below(member.role === "guest" ? 2 : 3)}`;
    const edit = (change) => () => this.#edit(member, change);
    const close = ["close", () => this.#close(member)];
    const format = ["all make it bold", () => this.#formatTogether()];
    const writer = [
      [30, "type", edit(() => text.insert(this.#dice.below(text.length + 1), "word "))],
      [35, "erase", edit(() => text.delete(this.#dice.below(text.length), Math.min(1, text.length)))],
      [42, ...format],
      [62, `set ${key}`, edit(() => values.set(key, new Uint8Array(valueSize)))],
      [67, "remove a value", edit(() => values.delete([...values.keys()].sort()[0] ?? key))],
      [73, "undo", () => ignoreScripted(() => history.undo())],
      [86, "save", () => this.#save(member)],
      [94, "disconnect", () => provider.disconnect()],
      [100, ...close],
    ];
    const viewer = [
      [85, ...format],
      [100, ...close],
    ];
    const [, name, action] = (member.role === "viewer" ? viewer : writer).find(([below]) => kind < below);
    return [`${member.role} ${this.#members.indexOf(member)}: ${name}`, action];
  }

  /** @param {string} name @param {() => unknown} action */
  async #step(name, action) {
    this.trace.push(name);
    let timer;
    const hang = new Promise((_, reject) => {
      timer = setTimeout(() => reject(new Breach("other", "the step does not end")), hangTime);
    });
    await Promise.race([action(), hang]).finally(() => clearTimeout(timer));
    for (const member of this.#members) this.#checkErrors(member);
  }

  #openCurrent() {
    const runtimes = this.pool.owner.filter((runtime) => this.site.versionOf(runtime).name === "current");
    return this.#open("owner", runtimes);
  }

  /** @param {string} role @param {import("hyroute").Runtime[] | undefined} runtimes */
  async #open(role, runtimes = this.pool[role]) {
    if (role === "intruder") return this.#intrude();
    if (role === "guest") this.guest ??= this.site.connect(`guest${this.seed}`);
    const shared = runtimes && this.#dice.pick(runtimes);
    // On a new connection, the join and the first read follow the login in one flight.
    const refusals = role === "stale" ? 1 : 0;
    const runtime = shared ?? (await (role === "guest" ? this.guest : this.site.connect("owner", { refusals })));
    const { Provider, name } = this.site.versionOf(runtime);
    const options = { store: true, secret: this.secret };
    if ("changeSecret" in Provider.prototype)
      options.initialContent = (doc) => doc.getArray("template").push([template]);
    const thrower = name === "current" ? this.thrower : undefined;
    const doc = new Y.Doc({ gc: this.gc });
    thrower?.watchDocument(doc, [doc.getMap("values"), doc.getText("text")]);
    const provider = new Provider(runtime, this.name, doc, options);
    thrower?.watchProvider(provider);
    const member = new Member(role, provider, runtime);
    member.doc.on("update", (update, origin) => {
      if (origin === member.provider) return;
      Y.applyUpdate(this.#truth, update);
      if (origin === member || origin === member.history) member.edit(update);
      if (role === "guest" && origin !== null) this.#guestBytes += update.length;
    });
    if (role === "guest") this.#guestClients.add(member.doc.clientID);
    this.#members.push(member);
    member.restores = this.site.restores;
    await member.provider.whenSynced;
    if (options.initialContent && member.doc.getArray("template").length !== 1)
      throw new Breach("other", `the starting content is there ${member.doc.getArray("template").length} times`);
  }

  /** Opens the document, with an edit, behind logins that the node refuses. */
  async #intrude() {
    const runtime = await this.site.connect("owner", { refusals: Infinity });
    const doc = new Y.Doc();
    doc.getMap("intruder").set("was here", true);
    const { Provider } = this.site.versionOf(runtime);
    const provider = new Provider(runtime, this.name, doc, { store: true, secret: this.secret });
    provider.on("error", () => undefined);
    await new Promise((resolve) => runtime.on("status", ({ reason }) => reason === "unauthorized" && resolve()));
    const hasData = provider.synced || doc.store.clients.size > 1;
    doc.destroy();
    await runtime.close();
    if (hasData) throw new Breach("other", "a refused login has shown the document");
  }

  /** @param {Member} member @param {() => unknown} change */
  #edit(member, change) {
    ignoreScripted(() => member.doc.transact(change, member));
  }

  #formatTogether() {
    for (const member of this.#writers)
      this.#edit(member, () => {
        if (member.text.length < 5) member.text.insert(0, "plain");
        member.text.format(0, 5, { bold: true });
      });
  }

  /** A document that fits can be saved, and then a newcomer has every edit. @param {Member} member */
  async #save(member) {
    const { provider, text } = member;
    provider.connect();
    this.#edit(member, () => text.insert(text.length, "."));
    // Another member may have been saving something that it has deleted since.
    for (let attempt = 1; ; attempt++) {
      const refusal = await provider.whenSaved.catch((error) => error.reason ?? error.code);
      const stored = await this.#stored();
      if (!refusal) {
        member.restores = this.site.restores;
        return this.#checkSaved(member, stored);
      }
      if (!refusals.includes(refusal)) throw new Breach("other", `saving fails with ${refusal}`);
      if (!this.#fits(member, stored)) return;
      if (attempt === 3) throw new Breach("fits", `the document fits, but saving fails with ${refusal}`);
    }
  }

  /** Edits are saved, or the application is told. @param {Member} member */
  async #close(member) {
    const { provider, role, errors } = member;
    this.#members.splice(this.#members.indexOf(member), 1);
    if (role === "closing") await member.runtime.close();
    await provider.destroy();
    this.#checkErrors(member);
    if (role === "stale") await member.runtime.close();
    if (role === "viewer") return;
    if (!provider.saved && !errors.includes("undelivered", member.errorsBeforeEdit))
      throw new Breach("told", `the provider has dropped ${provider.unsyncedChanges} changes without an error`);
    if (provider.saved && member.restores === this.site.restores) this.#checkSaved(member, await this.#stored());
  }

  /** Not even the member that has it stores it again. @param {Member} member */
  async #delete({ provider, doc }) {
    this.#members = [];
    provider.connect();
    await provider.deleteDocument();
    await provider.disconnect();
    provider.connect();
    const outcomes = await Promise.allSettled([provider.whenSaved, this.#stored()]);
    doc.destroy();
    if (!outcomes.every(({ reason }) => reason?.reason === "log-deleted"))
      throw new Breach("other", `after the deletion: ${outcomes.map(({ status, reason }) => reason ?? status)}`);
  }

  #whenSaved() {
    return Promise.all(this.#writers.map(({ provider }) => provider.whenSaved));
  }

  /** A member that is removed can do no more than one whose tab was closed. */
  async #killWriters() {
    await this.#whenSaved();
    const victims = this.#writers;
    this.#members = this.#members.filter((member) => !victims.includes(member));
    const room = await this.pool.owner[0].join(`${this.name}.yjs`, { secret: this.secret, persist: true });
    await Promise.all(victims.map(({ provider }) => room.remove(provider.room.self.id)));
    await room.leave();
    for (const { doc } of victims) doc.destroy();
  }

  /** A viewer that begins to read after some milliseconds gets no deleted content. @param {number} time */
  async #checkClean(time) {
    const deadline = unstalledNow() + time;
    for (;;) {
      const isLate = unstalledNow() >= deadline;
      const found = deletedContentIn(await this.#read());
      if (found.length === 0) return;
      if (isLate) throw new Breach("clean", `after ${time} ms, a viewer reads the deleted ${JSON.stringify(found)}`);
      await sleep(pollTime);
    }
  }

  #read() {
    return readUpdates(this.pool.newcomer[this.seed % this.pool.newcomer.length], this.name, this.secret);
  }

  async #stored() {
    return merge(await this.#read());
  }

  /** @param {Member} member @param {Y.Doc} stored */
  #checkSaved(member, stored) {
    if (stored.getMap("intruder").size > 0) throw new Breach("other", "an edit behind a refused login is stored");
    if (!contains(stored, member.edits)) throw new Breach("saved", "it is saved, but a newcomer lacks edits");
    if (!deletes(this.#truth, Y.createDeleteSetFromStructStore(stored.store)))
      throw new Breach("saved", "a newcomer lacks content that nobody has deleted");
  }

  /** Whether the log has room for what is visible once the member has saved. @param {Member} member @param {Y.Doc} stored */
  #fits({ doc, role }, stored) {
    const merged = merge([stored, doc].map((one) => Y.encodeStateAsUpdate(one)));
    const items = [...merged.getMap("values")._map.values()].filter(({ deleted }) => !deleted);
    const fit = (some, limit) => some.length * valueSize + margin <= limit;
    if (this.small && !fit(items, limits.log)) return false;
    if (role !== "guest") return true;
    // An edit may build on unsaved ones of others, for which there is a quota too.
    const isOwn = ({ id }) => this.#guestClients.has(id.client);
    const unsaved = items.filter((item) => !isOwn(item) && item.id.clock >= Y.getState(stored.store, item.id.client));
    return unsaved.length === 0 && fit(items.filter(isOwn), limits.quota);
  }

  /** Nobody is blamed for the edits of others. @param {Member} member */
  #checkErrors({ role, edits, errors }) {
    const blame = errors.find((error) => error !== "history-dropped" && error !== "undelivered");
    if (blame && edits.length === 0) throw new Breach("own", `a ${role} who has made no edit got ${blame}`);
    const odd = errors.find((error) => ![...refusals, "history-dropped", "undelivered"].includes(error));
    if (odd) throw new Breach("other", `a ${role} got ${odd}`);
  }

  /** The guest can use all of its quota that its own edits have not taken. */
  async #checkQuota() {
    const left = limits.quota - this.#guestBytes - margin;
    if (left <= 0) return;
    const room = await (await this.guest).join(`note.${this.seed}`, { persist: true });
    await (await room.openLog({ deadline: Infinity })).append(new Uint8Array(left)).catch(({ reason }) => {
      throw new Breach("own", `after ${this.#guestBytes} bytes of edits, a note of ${left} bytes gets ${reason}`);
    });
  }
}
