import { block, commonLength, size } from "./file.js";

/**
 * The rules that a seed has broken. `log` is what its page saw, `arrived` the IDs that the peer received, and
 * `delivered` those of the peer's messages that were reported as delivered.
 */
export function brokenRules(plan, log, arrived, delivered) {
  const events = (name) => log.filter(({ event }) => event === name);
  const received = [...arrived, ...events("received").map(({ id }) => id)];
  const storageWorked = events("storage fault").length + events("warning").length === 0;
  const kept = plan.keep && storageWorked;
  const broken = [];

  for (const { call, id, code, maybe, message } of events("failed")) {
    if (code === "unsettled") broken.push(`${call} ${id} did not settle by its deadline`);
    else if (call === "connect" && code === "module" && plan.serverFaults > 0) continue;
    // A page that lost its session learns so from the peer.
    else if (code !== "session-reset" || kept) broken.push(`${call} ${id} failed with ${code}: ${message}`);
    else if (!maybe && received.includes(id)) broken.push(`${id} arrived, although it was rejected for certain`);
  }
  const reported = events("done").flatMap(({ id }) => id || []);
  for (const id of [...reported, ...delivered]) {
    if (!received.includes(id)) broken.push(`${id} was reported as delivered, and is lost`);
  }
  for (const id of received.filter((id, i) => received.indexOf(id) !== i)) broken.push(`${id} arrived twice`);

  const warnings = events("warning").flatMap(({ load, code }) => (code.endsWith("-not-kept") ? [load] : []));
  if (new Set(warnings).size < warnings.length) broken.push("one page was warned twice about its storage");
  if (storageWorked && new Set(events("connected").map(({ address }) => address)).size > 1) {
    broken.push("the address changed without a warning");
  }
  const lastConnected = events("connected").at(-1)?.load;
  for (const { id, load } of kept ? events("call") : []) {
    if (id && load < lastConnected && !received.includes(id)) broken.push(`keep lost ${id}`);
  }
  return [...broken, ...brokenFileRules(events("file"), events("file fault"))];
}

/** A file is never wrong. Unless its storage has failed, it continues after the equal blocks that had arrived. */
function brokenFileRules(transfers, faults) {
  const broken = [];
  for (const [n, { load, version, resumed, right, code, message }] of transfers.entries()) {
    if (right === false) broken.push(`the file of load ${load} has wrong content`);
    const excused = code === "aborted" || (code === "store" && faults.some((fault) => fault.load === load));
    if (code && !excused) broken.push(`the file of load ${load} failed with ${code}: ${message}`);
    const last = transfers[n - 1];
    if (!last || faults.some((fault) => fault.load <= load)) continue;
    const had = last.bytes === size ? size : last.bytes - (last.bytes % block);
    const common = commonLength(last.version, version);
    const most = Math.max(...versionsStored(transfers.slice(0, n)).map((stored) => commonLength(stored, version)));
    const least = Math.min(had, common);
    if (resumed < least || resumed > most)
      broken.push(`the file of load ${load} continued at ${resumed}, not between ${least} and ${most}`);
  }
  return broken;
}

/** The versions whose blocks may be stored. A transfer that ends before its first new byte may leave older ones. */
function versionsStored(transfers) {
  const lastToWrite = transfers.findLastIndex(({ bytes, resumed }) => bytes > resumed);
  return transfers.slice(Math.max(lastToWrite, 0)).map(({ version }) => version);
}
