// Exchanges the same positions in several ways, and records when they arrive. All players share one clock.
import { connect } from "/hyroute.js";

/** @typedef {{ x: number, y: number, from: number, at: number }} Position */

const sampleInterval = 5;
/** By subject and sender. @type {Record<string, Record<number, { arrived: number, at: number }[]>>} */
const arrivals = {};
/** @type {RTCPeerConnection[]} */
const connections = [];
/** @type {RTCDataChannel[]} */
const channels = [];
/** @type {Record<string, (position: Position) => unknown>} */
const senders = {
  channel(position) {
    for (const channel of channels) channel.send(JSON.stringify(position));
  },
};
let own = 0;
let timer = 0;

/** @param {string} subject @param {Position} position */
function record(subject, { from, at }) {
  arrivals[subject][from] ??= [];
  arrivals[subject][from].push({ arrived: Date.now(), at });
}

/** @param {() => boolean} done */
async function until(done) {
  for (let tries = 0; !done(); tries++) {
    if (tries > 1200) throw new Error(`still waiting for ${done}`);
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
}

/** @param {string} subject @param {string} url */
async function joinRoom(subject, url) {
  const direct = subject !== "relay";
  const me = await connect(url, { direct });
  const room = await me.join(subject);
  room.on("message", ({ value, path }) => {
    if (!direct || path === "direct" || arrivals[subject][value.from]) record(subject, value);
  });
  if (subject !== "authority")
    senders[subject] = (position) => room.broadcast(position, { latest: "position", unordered: true });
}

/** @param {string} url */
async function openSocket(url) {
  const socket = new WebSocket(url);
  socket.onmessage = ({ data }) => record("websocket", JSON.parse(data));
  await until(() => socket.readyState === WebSocket.OPEN);
  senders.websocket = (position) => socket.send(JSON.stringify(position));
}

/** @returns {RTCPeerConnection} */
function createConnection() {
  const connection = new RTCPeerConnection();
  const channel = connection.createDataChannel("", { negotiated: true, id: 0, ordered: false, maxRetransmits: 0 });
  channel.onopen = () => channels.push(channel);
  channel.onmessage = ({ data }) => record("channel", JSON.parse(data));
  return connection;
}

globalThis.player = {
  /** @param {number} index @param {string[]} subjects @param {string} nodeUrl @param {string} relayUrl */
  async open(index, subjects, nodeUrl, relayUrl) {
    own = index;
    for (const subject of subjects) {
      arrivals[subject] = {};
      if (subject === "websocket") await openSocket(relayUrl);
      else if (subject !== "channel") await joinRoom(subject, nodeUrl);
    }
  },

  /** One step in setting up the bare channel. @param {number} other @param {RTCSessionDescriptionInit} [remote] */
  async describe(other, remote) {
    connections[other] ??= createConnection();
    const connection = connections[other];
    if (remote) await connection.setRemoteDescription(remote);
    if (remote?.type !== "answer") await connection.setLocalDescription();
    await until(() => connection.localDescription.sdp.includes("a=candidate"));
    return connection.localDescription.toJSON();
  },

  /** @param {string[]} subjects @param {number} hz */
  play(subjects, hz) {
    clearInterval(timer);
    timer = setInterval(() => {
      for (const subject of subjects) senders[subject]?.({ x: 123.45, y: 678.91, from: own, at: Date.now() });
    }, 1000 / hz);
  },

  /** @param {string[]} subjects @param {number} count */
  awaitSenders(subjects, count) {
    return until(() => subjects.every((subject) => Object.keys(arrivals[subject]).length === count));
  },

  /**
   * Samples the age of each sender's newest position.
   * @param {string} subject @param {number} from @param {number} to
   */
  ages(subject, from, to) {
    const ages = [];
    for (const list of Object.values(arrivals[subject])) {
      let [next, newest] = [0, 0];
      for (let time = from; time < to; time += sampleInterval) {
        for (; list[next]?.arrived <= time; next++) newest = Math.max(newest, list[next].at);
        ages.push(time - newest);
      }
    }
    return ages;
  },
};
