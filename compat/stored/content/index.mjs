// What the recorded nodes store.
import * as backends from "./backends.mjs";
import * as documents from "./documents.mjs";
import * as logs from "./logs.mjs";
import * as protocols from "./protocols.mjs";
import * as queues from "./queues.mjs";

/**
 * One kind of content.
 * @typedef {object} Part
 * @property {string} since The first release that stores it.
 * @property {string} [until] The last release whose fixtures have it.
 * @property {boolean} [expires] A cluster's fixture has no such part, because nothing hides the time from a cluster.
 * @property {boolean} [offloads] It is written first, to a node with little memory.
 * @property {(site: import("./site.mjs").Site) => Promise<unknown>} write
 * @property {(site: import("./site.mjs").Site) => Promise<unknown>} check
 */

/** @type {(version: import("../build.mjs").Version) => (Part & { name: string })[]} */
export function partsOf(version) {
  const isPast = (release) => release && version.isAtLeast(release) && version.name !== release;
  return Object.entries({ ...queues, ...protocols, ...logs, ...documents, ...backends })
    .map(([name, part]) => ({ name, ...part }))
    .filter(({ since, until }) => version.isAtLeast(since) && !isPast(until));
}

/** @param {import("./site.mjs").Site} site @param {Part[]} parts */
export async function write(site, parts) {
  for (const part of parts) {
    await part.write(site);
    await site.closeClients();
  }
}

/** @param {import("node:test").TestContext} t @param {import("./site.mjs").Site} site @param {Part[]} parts */
export async function check(t, site, parts) {
  for (const part of parts) {
    await t.test(part.name, { timeout: 60_000 }, () => part.check(site));
    await site.closeClients();
  }
}

/** Separates the parts that need a node with little memory. @param {Part[]} parts */
export function partsByStage(parts) {
  return { first: parts.filter(({ offloads }) => offloads), rest: parts.filter(({ offloads }) => !offloads) };
}
