import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";

export const kinds = ["topic", "durable", "queue", "room", "log"];
const patient = { deadline: 120_000 };

/** An object cannot report to the test without a message of its own, which would keep it awake. */
export async function poll(condition) {
  for (const end = Date.now() + 90_000; Date.now() < end; await sleep(100)) {
    const holds = await condition();
    if (holds) return;
  }
  assert.fail(`it never came true: ${condition}`);
}

/** The client on the other side of one object of listener.js. It numbers the messages of each kind from 1. */
export class Partner {
  sent = Object.fromEntries([...kinds, "publication"].map((kind) => [kind, 0]));
  /** What the object has sent back in the room, and the gaps in that. */
  echoes = [];
  leaves = 0;

  /** Creates the object, and waits until it is in the room. */
  static async start(site, name, { greeting = "hello", directLimit = 0 } = {}) {
    const partner = new Partner(site, name, await site.client({}, site.urls));
    await partner.#join(directLimit);
    await partner.ask(greeting);
    await poll(() => partner.object);
    return partner;
  }

  constructor(site, name, me) {
    Object.assign(this, { site, name, me, address: `hyperty://localhost/${name}` });
    this.secret = name.includes("secret") ? `the secret of ${name}` : undefined;
  }

  /** The object as a member of the room. */
  get object() {
    return this.room.others.find(({ address }) => address === this.address);
  }

  ask(value) {
    return this.me.request(this.address, value, { ...patient, timeout: 120_000 });
  }

  /** It does not wake the object. */
  async observe(changes = {}) {
    const init = { method: "POST", body: JSON.stringify(changes), headers: { connection: "close" } };
    return (await fetch(`${this.site.workerUrl}/${this.name}`, init)).json();
  }

  /** With `privately`, a room's message goes to the object alone. */
  send(kind, privately = false) {
    const { me, name, room, object } = this;
    const value = ++this.sent[kind];
    const senders = {
      topic: () => me.topic(`${name}.plain`).publish(value, patient),
      durable: () => me.topic(`${name}.durable`).publish(value, patient),
      queue: () => me.queue(`${name}.jobs`).send(value, patient),
      room: () => (privately && object ? room.send(object, value) : room.broadcast(value)),
      log: () => this.log.append(value),
      publication: () => this.board.send(`comm://localhost/board-${name}/changes`, value),
    };
    return senders[kind]();
  }

  async hasLatest(kind) {
    const { events } = await this.observe();
    return events.some((event) => event.kind === kind && event.value === this.sent[kind]);
  }

  async #join(directLimit) {
    this.board = this.me.register(`board-${this.name}`);
    this.room = await this.me.join(this.name, { ...patient, secret: this.secret, directLimit });
    this.room.on("message", ({ value }) => this.echoes.push({ kind: "room", value }));
    this.room.on("gap", () => this.echoes.push({ kind: "gap" }));
    this.room.on("leave", ({ address }) => {
      if (address === this.address) this.leaves++;
    });
    this.log = await this.room.openLog({ ...patient, live: true });
  }
}
