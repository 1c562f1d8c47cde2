// What the HTTP API and the events store.
import assert from "node:assert/strict";
import { collect } from "../pair.mjs";
import { drain, tokenOf } from "./site.mjs";

/** @typedef {import("./index.mjs").Part} Part */

/** Sends a message with a bare key, and one with a quoted key. @param {import("./site.mjs").Site} site */
async function sendWithKeys(site) {
  for (const key of ["bare", '"quoted"']) {
    const options = { headers: { "idempotency-key": key }, body: JSON.stringify(key) };
    assert.equal((await site.api("POST queues/once", options)).status, 200);
  }
}

/** @type {Part} */
export const idempotencyKeys = {
  since: "0.3.0",
  expires: true,
  write: sendWithKeys,
  async check(site) {
    await sendWithKeys(site);
    const sent = (await drain((await site.connect("worker")).queue("once"))).map(({ value }) => value);
    assert.deepEqual(sent, ["bare", '"quoted"']);
  },
};

/** @type {Part} */
export const logout = {
  since: "0.4.0",
  async write(site) {
    site.facts.beforeLogout = Math.floor(Date.now() / 1000) - 1;
    assert.equal((await site.api("POST users/leaver/logout")).status, 200);
  },
  async check(site) {
    const { beforeLogout } = site.facts;
    const tokens = [tokenOf("leaver", beforeLogout), tokenOf("leaver"), tokenOf("stayer", beforeLogout)];
    const answers = await Promise.all(tokens.map((token) => site.api("GET logs", { token })));
    assert.deepEqual(
      answers.map(({ status }) => status),
      [401, 200, 200],
    );
  },
};

/** @type {(me: import("hyroute").Runtime, type: string, handler: (event: any) => void) => Promise<unknown>} */
const subscribe = (me, type, handler) =>
  me.topic(`$SYS.events.${type}`).subscribe(({ value }) => handler(value), { durable: type });

/** Causes an event for each room while the backend is away. An observer shows that each is published. */
async function leaveEvents(site, type, rooms, cause) {
  const backend = await site.connect("backend");
  await subscribe(backend, type, () => undefined);
  await backend.close();
  const observer = await site.connect("observer");
  for (const room of rooms) {
    await collect(1, async (done) => {
      await observer.topic(`$SYS.events.${type}`).subscribe(({ value }) => void (value.data.room === room && done()));
      await cause(room);
    });
  }
}

/** @type {(site: import("./site.mjs").Site, type: string, count: number) => Promise<string[]>} */
async function firstEvents(site, type, count) {
  const backend = await site.connect("backend");
  const take = (add) => subscribe(backend, type, (event) => add(`${event.type} ${event.data.room ?? event.data.type}`));
  return (await collect(count, take)).slice(0, count);
}

const appendTo = (site, room) => site.api(`POST logs/${room}`, { body: "1" });

/** @type {Part} */
export const storedEvents = {
  since: "0.4.0",
  async write(site) {
    await leaveEvents(site, "log.deleted", ["first", "second"], async (room) => {
      await appendTo(site, room);
      await site.api(`DELETE logs/${room}`);
    });
  },
  async check(site) {
    assert.deepEqual(await firstEvents(site, "log.deleted", 2), ["log.deleted first", "log.deleted second"]);
  },
};

/** The subscription has room for two events. @type {Part} */
export const missedEvents = {
  since: "0.5.0",
  async write(site) {
    const me = await site.connect("visitor");
    await leaveEvents(site, "room.occupied", ["first", "second", "third"], (room) => me.join(room));
  },
  async check(site) {
    const events = ["room.occupied first", "room.occupied second", "events.missed room.occupied"];
    assert.deepEqual(await firstEvents(site, "room.occupied", 3), events);
  },
};
