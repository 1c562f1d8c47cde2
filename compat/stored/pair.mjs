// Two runtimes that stop with work pending both ways, and resume. This runs in Node.js and in pages.

/** @typedef {import("hyroute").Runtime} Runtime */

const options = { deadline: 600_000 };
const earlier = ["text", { json: [1, 2] }, new Uint8Array([0, 255]), "x".repeat(150_000), ...Array(20).keys()];
const later = ["after", "the upgrade"];
const absent = "hyperty://localhost/absent";
const ignore = () => undefined;

/** @type {(pair: Runtime[]) => Runtime[][]} */
const bothWays = ([a, b]) => [
  [a, b],
  [b, a],
];

/**
 * Leaves each runtime with acknowledged messages, unacknowledged ones, one that was taken out of order, a request, and
 * a message to a name that nobody has.
 * @param {Runtime[]} pair
 */
export async function leaveMessages(pair) {
  const overtaken = pair.map(
    (me) => new Promise((done) => me.register(`${me.address}/side`, ({ value }) => void (value === "last" && done()))),
  );
  for (const [me, peer] of bothWays(pair)) {
    for (let i = 0; i < 5; i++) await me.send(`${peer.address}/side`, i, options);
  }
  for (const [me, peer] of bothWays(pair)) {
    for (const value of earlier) me.send(peer.address, value, options).catch(ignore);
    me.request(peer.address, "question", { ...options, timeout: options.deadline }).catch(ignore);
    me.send(absent, me.address, options).catch(ignore);
    me.send(`${peer.address}/side`, "last", options).catch(ignore);
  }
  await Promise.all(overtaken);
}

/** @type {(me: Runtime) => Promise<void>} */
const whenOffline = (me) =>
  new Promise((done) => me.on("status", ({ kind, status }) => kind === "node" && status !== "live" && done()));

/** Leaves a send to a queue, in the release's form of that request. The node must be down. @param {Runtime[]} pair */
export async function leaveJobs(pair) {
  await Promise.all(pair.map(whenOffline)); // or the send would be bound to the service of the dead node
  for (const me of pair) {
    me.queue("jobs")
      .send(me.address, { headers: { region: "eu" } })
      .catch(ignore);
  }
  for (const me of pair) await me.send(`${me.address}/side`, "all earlier steps are stored now");
}

/** @type {(value: unknown) => string} */
const show = (value) => (value instanceof Uint8Array ? `bytes ${value.join()}` : JSON.stringify(value));

/**
 * Continues the pair, and reports what each end has seen.
 * @param {Runtime[]} pair @param {() => Promise<Runtime>} connectAbsent
 */
export async function resume(pair, connectAbsent) {
  const ends = bothWays(pair).map(async ([me, peer]) => {
    const seen = { address: me.address, received: [], repeated: [], losses: [] };
    for (const name of ["reset", "gap"]) me.on(name, () => seen.losses.push(name));
    me.register(`${me.address}/side`, ({ value }) => void seen.repeated.push(value));
    me.on("message", (message) => {
      seen.received.push(show(message.value));
      if (message.value === "question") message.reply("answer");
    });
    const restored = me.restored.filter(({ to }) => to === peer.address);
    const sent = later.map((value) => me.send(peer.address, value, options));
    const outcomes = await Promise.all([...restored.map(({ outcome }) => outcome), ...sent]);
    return { ...seen, restored: restored.map(({ value }) => show(value)), answer: outcomes[earlier.length].value };
  });
  const third = await connectAbsent();
  const [waiting, jobs] = await Promise.all([
    collect(pair.length, (add) => third.on("message", ({ value }) => add(value))),
    collect(pair.length, (add) =>
      third.queue("jobs").consume(({ value, headers }) => add(`${value} ${headers.region}`)),
    ),
  ]);
  const report = { ends: await Promise.all(ends), waiting: waiting.sort(), jobs: jobs.sort() };
  await Promise.all([third, ...pair].map((me) => me.close()));
  return report;
}

/** What `resume` must report. @param {string[]} addresses */
export function expected(addresses) {
  const restored = [...earlier, "question"].map(show);
  const received = [...restored, ...later.map(show)];
  return {
    ends: addresses.map((address) => ({ address, received, repeated: [], losses: [], restored, answer: "answer" })),
    waiting: addresses.toSorted(),
    jobs: addresses.toSorted().map((address) => `${address} eu`),
  };
}

/**
 * Resolves with a list when it has so many items. Later ones are still added, so that a repeat shows.
 * @param {number} count @param {(add: (item: unknown) => void) => unknown} start
 * @returns {Promise<any[]>}
 */
export function collect(count, start) {
  const items = [];
  return new Promise((resolve, reject) => {
    Promise.resolve(start((item) => void (items.push(item) === count && resolve(items)))).catch(reject);
  });
}
