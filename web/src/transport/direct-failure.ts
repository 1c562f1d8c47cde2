// p2p/failure.go draws the same conclusions.

/** Why a direct connection could not be made. The cause is a guess from the ICE candidates of both sides. */
export interface DirectFailure {
  /** More may be added. */
  readonly cause:
    | "refused"
    | "no-answer"
    | "no-stun"
    | "no-turn"
    | "address-family"
    | "udp-blocked"
    | "turn-failed"
    | "same-nat"
    | "symmetric-nat"
    | "large-packets";
  /** The cause and its remedy, for people. */
  readonly text: string;
  /** A node with `--turn` would probably make the connection possible. */
  readonly turnHelps: boolean;
}

interface Candidate {
  kind: string;
  ip: string;
}

/**
 * `sent` and `received` hold the values of an attempt's signals. With `pathFound`, ICE's checks have passed, which are
 * small packets.
 * @internal
 */
export function diagnose(
  configuration: RTCConfiguration,
  sent: string,
  received: string,
  pathFound: boolean,
): DirectFailure {
  const servers = (configuration.iceServers ?? []).flatMap((server) => server.urls);
  const hasTurn = servers.some((url) => url.startsWith("turn"));
  const [allLocal, allRemote] = [readCandidates(sent), readCandidates(received)];
  const [local, remote] = [allLocal.filter(isPublic), allRemote.filter(isPublic)];
  if (!received) return failure("no-answer", false, "the peer did not answer; it may be offline or asleep");
  if (pathFound) {
    const text =
      "small packets passed, but the handshake did not; the path probably drops large packets, so check its MTU";
    return failure("large-packets", false, text);
  }
  if (configuration.iceTransportPolicy === "relay" && !hasTurn) {
    return failure("no-turn", true, "only TURN is allowed, and no TURN server is set");
  }
  if (servers.length === 0) {
    return failure("no-stun", true, "no STUN server is set, so only one network is reached; try --stun on the node");
  }
  if (otherFamily(allLocal, allRemote) || otherFamily(local, remote)) {
    return failure("address-family", false, "one side has only IPv4 and the other only IPv6");
  }
  if (local.length === 0) {
    const text =
      remote.length === 0
        ? "neither side got an answer from a STUN or TURN server, so suspect the server; run hyroute check-turn"
        : "the peer found its public address, but no server answered here; this network may block UDP";
    return failure("udp-blocked", false, text);
  }
  if (remote.length === 0) {
    const text = "the peer found no public address; its network blocks UDP, or it has no STUN server";
    return failure("udp-blocked", false, text);
  }
  if (hasTurn && !local.some(isRelayed)) {
    return failure("turn-failed", false, "the TURN server gave no address; hyroute check-turn tells why");
  }
  if (hasTurn || remote.some(isRelayed)) {
    const text = "no packet passed through TURN; check --turn-ip, and that the --turn-ports are open";
    return failure("turn-failed", false, text);
  }
  if (local.some(({ ip }) => remote.some((other) => other.ip === ip))) {
    return failure("same-nat", true, "both sides are behind one NAT, which lets no packet pass between them");
  }
  const text =
    "both sides have a public address, but no packet passed; one is probably behind a symmetric NAT or a firewall";
  return failure("symmetric-nat", true, text);
}

function failure(cause: DirectFailure["cause"], turnHelps: boolean, text: string): DirectFailure {
  const advice = cause === "turn-failed" ? "" : ` (--turn on the node would ${turnHelps ? "" : "not "}help)`;
  return { cause, text: text + advice, turnHelps };
}

/** Leaves out mDNS names and link-local addresses, which say nothing of the network. */
function readCandidates(signals: string): Candidate[] {
  return [...signals.matchAll(/candidate:\S{1,32} \d+ \S+ \d+ ([\da-f.:]+) \d+ typ (\w+)/gi)]
    .map(([, ip, kind]) => ({ ip: ip!, kind: kind! }))
    .filter(({ ip }) => !/^(?:169\.254\.|fe80:)/i.test(ip));
}

const isRelayed = ({ kind }: Candidate): boolean => kind === "relay";
const isPublic = ({ kind }: Candidate): boolean => kind === "srflx" || kind === "relay";

/** Both lists have addresses, but none of the same IP version. */
function otherFamily(a: Candidate[], b: Candidate[]): boolean {
  const versions = new Set(a.map(({ ip }) => ip.includes(":")));
  return a.length > 0 && b.length > 0 && !b.some(({ ip }) => versions.has(ip.includes(":")));
}
