// The page's side of the parts `link`, `file`, `transfer` and `allowance`. Their subjects are opened with `bulk: true`,
// and may return `sendFile(file)` and `sendStream(readable)`. They pass a whole file to `file`, how much of it has
// arrived to `progress` if they know, and the pieces of a stream to `receive`.

const messageSize = 16_384;
const chatSize = 64;
const chatInterval = 100;
const wallClock = () => performance.timeOrigin + performance.now();

/** @param {Iterable<RTCPeerConnection>} connections */
async function channelBytes(connections) {
  let bytes = 0;
  for (const connection of connections) {
    for (const item of (await connection.getStats()).values()) {
      if (item.type === "data-channel") bytes += item.bytesReceived;
    }
  }
  return bytes;
}

/** @param {(options: object, callbacks: object) => Promise<any>} openSubject */
export function bulk(openSubject) {
  let subject;
  /** @type {Blob | BufferSource} */
  let file;
  /** @type {((length: number) => void) | undefined} */
  let count;
  let arrival = Promise.withResolvers();
  let changes = 0;
  let failure;
  let moved = 0;
  let wholeAt = 0;
  /** @type {{ sent: number, settled?: number }[]} */
  const requests = [];
  /** @type {number | undefined} */
  let arrived;
  /** @type {Set<RTCPeerConnection>} */
  const connections = new Set();

  const callbacks = {
    receive: (bytes) => count?.(bytes.length),
    event(name) {
      if (name.startsWith("down path")) changes++;
      if (name.endsWith("relay faster")) moved ||= wallClock();
    },
    progress({ bytes }) {
      arrived = bytes;
    },
    file(whole) {
      file = whole;
      wholeAt = wallClock();
      arrival.resolve(wholeAt);
    },
  };
  const floods = {
    async send() {
      for (const message = new Uint8Array(messageSize); ;) await subject.send(message);
    },
    stream() {
      const piece = new Uint8Array(1 << 20);
      return subject.sendStream(new ReadableStream({ pull: (controller) => controller.enqueue(piece) }));
    },
  };

  function chat() {
    const request = { sent: wallClock() };
    requests.push(request);
    const settle = () => {
      request.settled = wallClock();
    };
    subject.request(new Uint8Array(chatSize)).then(settle, settle); // a timeout counts as a delay of that length
  }

  return {
    async open(options) {
      subject = await openSubject({ ...options, bulk: true }, callbacks);
      if (options.role === "a") await subject.move?.();
      changes = 0;
      return subject.address ?? "";
    },

    /** Sends until the page closes. @param {"send" | "stream"} mode */
    flood(mode) {
      floods[mode]().catch((error) => {
        failure = error;
      });
      return true;
    },

    /** How often the flood left its path. Throws if it failed. */
    pathChanges() {
      if (failure) throw failure;
      return changes;
    },

    /** MB/s between two arrivals: the first after `warm` ms of traffic, and the first `steady` ms after that. */
    rate(warm, steady) {
      return new Promise((resolve, reject) => {
        setTimeout(() => reject(new Error("the traffic stopped")), warm + steady + 15_000);
        let first;
        let start;
        let bytes = 0;
        count = (length) => {
          const now = performance.now();
          first ??= now;
          if (start) bytes += length;
          else if (now - first >= warm) start = now;
          if (now - start >= steady) resolve(bytes / (now - start) / 1000);
        };
      });
    },

    /** @param {number} size */
    makeFile(size) {
      const bytes = new Uint8Array(size);
      for (let at = 0; at < size; at += 65_536) crypto.getRandomValues(bytes.subarray(at, at + 65_536));
      file = new File([bytes], "random.bin");
      return true;
    },

    async sendFile() {
      const start = wallClock();
      await subject.sendFile(file);
      return start;
    },

    /** Starts to send the file, and a chat beside it if the subject has requests. Returns the time. */
    startFile() {
      const start = wallClock();
      Promise.resolve(subject.sendFile(file)).catch((error) => {
        failure = error;
      });
      if (subject.request) setInterval(chat, chatInterval);
      return start;
    },

    /** The sender's state. Throws if the file failed. */
    sending() {
      if (failure) throw failure;
      const connected = [...connections].filter(({ connectionState }) => connectionState === "connected");
      return { moved, connections: connected.length };
    },

    /** The round trips of the chat in ms. A request that is still unanswered counts with its age. */
    chatDelays() {
      return requests.map(({ sent, settled }) => (settled ?? wallClock()) - sent);
    },

    /** Notes the page's peer connections from now on, because not every library reports progress. */
    watchChannels() {
      const { setLocalDescription } = RTCPeerConnection.prototype;
      RTCPeerConnection.prototype.setLocalDescription = function (...args) {
        connections.add(this);
        return setLocalDescription.apply(this, args);
      };
      return true;
    },

    /** How much of the file has arrived, and until when. */
    async receiving() {
      if (wholeAt) return { at: wholeAt, bytes: file instanceof Blob ? file.size : file.byteLength, whole: true };
      const bytes = arrived ?? (await channelBytes(connections));
      return { at: wallClock(), bytes, whole: false };
    },

    async fileArrived() {
      const at = await arrival.promise;
      arrival = Promise.withResolvers();
      return at;
    },

    async hash() {
      const bytes = file instanceof Blob ? await file.arrayBuffer() : file;
      return btoa(String.fromCharCode(...new Uint8Array(await crypto.subtle.digest("SHA-256", bytes))));
    },
  };
}
