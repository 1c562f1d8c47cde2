// The long-lived client. It uses each feature with each visitor, under names that never recur.
import { HyrouteProvider } from "hyroute/yjs";
import { Doc } from "yjs";

/** @typedef {import("hyroute").Runtime} Runtime */

const addressesPerRound = 12;
// A peer that stays.
const observer = "hyperty://localhost/observer";

/** @type {Record<string, (me: Runtime, name: string, visitor: string) => Promise<unknown>>} */
const features = {
  async endpoints(me, name, visitor) {
    const endpoint = me.register(`desk-${name}`);
    await endpoint.ready;
    await endpoint.request(visitor, name);
    endpoint.close();
  },

  async addresses(me, name) {
    const paths = Array.from({ length: addressesPerRound }, (_, i) => `${name}-${i}`.padEnd(400, "x"));
    const endpoints = paths.map((path) => me.register(`${me.url}/${path}`));
    await Promise.all(endpoints.map((endpoint) => endpoint.send(observer, name)));
    for (const endpoint of endpoints) endpoint.close();
  },

  async lanes(me, name, visitor) {
    for (const to of [visitor, observer]) await me.request(to, name, { lane: name });
  },

  // A forbidden join makes the client log in with a new token.
  async tokens(me, name) {
    const outcome = await me.join(`forbidden.${name}`).catch((error) => error);
    if (outcome.reason !== "forbidden") throw new Error(`a forbidden join gave ${outcome}`);
  },

  async rooms(me, name) {
    const room = await me.join(`open.${name}`, { secret: `the long secret of ${name}` });
    const log = await room.openLog({ live: true });
    await room.broadcast(name);
    await log.append(name);
    for await (const item of log.read()) if (item.value === name) break;
    await room.leave();
  },

  async documents(me, name) {
    const provider = new HyrouteProvider(me, `open.${name}`, new Doc(), { store: true });
    await provider.whenSynced;
    provider.doc.getText().insert(0, name);
    await provider.whenSaved;
    await provider.destroy();
  },

  streams: (me, name, visitor) => me.sendStream(visitor, new Uint8Array(20_000), { name }),

  async topics(me, name) {
    const topic = me.topic(`work.${name}`);
    let handler;
    const received = new Promise((resolve) => {
      handler = resolve;
    });
    const subscription = await topic.subscribe(handler);
    await topic.publish(name);
    await received;
    await subscription.close();
  },

  groups: (me, name) => me.queue("work.jobs").send(name, { group: name }),
};

/**
 * Opens the room, log, document and consumer that outlast all visitors. Returns the listener for requests.
 * @param {Runtime} me @param {() => Promise<import("./meter.mjs").Sample>} measure
 * @returns {Promise<(message: import("hyroute").Message) => void>}
 */
export async function reside(me, measure) {
  const seen = { broadcasts: 0, entries: 0, jobs: 0, streams: 0 };
  const lobby = await me.join("open.lobby");
  const log = await lobby.openLog({ live: true });
  const board = new HyrouteProvider(me, "open.board", new Doc());
  const follow = async () => {
    for await (const item of log.read()) if (item.type === "entry") seen.entries++;
  };
  void follow();
  lobby.on("message", () => seen.broadcasts++);
  me.on("stream", (stream) => stream.blob().then(() => seen.streams++));
  await me.queue("work.jobs").consume(() => seen.jobs++);
  await board.whenSynced;

  const answer = async ({ value, from }) => {
    if (value === "measure") return measure();
    if (value === "status") return { ...seen, members: lobby.others.length + board.room.others.length };
    await lobby.broadcast(value, { latest: value, unordered: true });
    for (const feature of Object.values(features)) await feature(me, value, from);
    return "done";
  };
  return (message) => {
    answer(message).then(
      (value) => void message.reply(value),
      (error) => void message.reply(error.stack, { code: 500 }),
    );
  };
}
