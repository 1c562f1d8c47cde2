/** The selected ICE candidate pair of a connection. What is not known yet is undefined. */
export interface PairInUse {
  readonly local: string | undefined;
  readonly remote: string | undefined;
  readonly turn: boolean;
  readonly rtt: number | undefined;
  readonly bytesSent: number | undefined;
  readonly bytesReceived: number | undefined;
}

/** Reads the selected pair from a connection's statistics. */
export function pairInUse(report: RTCStatsReport): PairInUse {
  const all = [...report.values()];
  const transport = all.find((item) => item.type === "transport" && item.selectedCandidatePairId);
  // Firefox does not name the pair at the transport, but marks it as selected.
  const pair = transport
    ? report.get(transport.selectedCandidatePairId)
    : all.find((item) => item.type === "candidate-pair" && item.selected);
  const local = report.get(pair?.localCandidateId);
  const remote = report.get(pair?.remoteCandidateId);
  // A relayed address counts as prflx if a packet from it came before its signal. Browsers then hide all but the port.
  const signalled = all.some(
    (item) => item.type === "remote-candidate" && item.candidateType === "relay" && item.port === remote?.port,
  );
  const localTurn = !!local?.relayProtocol || local?.candidateType === "relay";
  const remoteTurn = remote?.candidateType === "relay" || (remote?.candidateType === "prflx" && signalled);
  const rtt = pair?.currentRoundTripTime;
  return {
    local: local?.candidateType,
    remote: remote?.candidateType,
    turn: localTurn || remoteTurn,
    rtt: rtt === undefined ? undefined : rtt * 1000,
    bytesSent: pair?.bytesSent,
    bytesReceived: pair?.bytesReceived,
  };
}
