import type { Bytes } from "../base/bytes.ts";

const label = "hyroute-datagrams";
// Newer values make a longer queue useless.
const maxBuffered = 4096;

/** The attribute in the offer or answer of a runtime that reads the channel. */
export const takesDatagrams = `a=${label}\r\n`;

/** A connection's second data channel, which is unordered and never retransmits. The first side to need it opens it. */
export class DatagramChannel {
  readonly #connection: RTCPeerConnection;
  readonly #receive: (datagram: Bytes) => void;
  #channel: RTCDataChannel | undefined;

  constructor(connection: RTCPeerConnection, receive: (datagram: Bytes) => void) {
    this.#connection = connection;
    this.#receive = receive;
    connection.ondatachannel = ({ channel }) => this.#use(channel);
  }

  /** False if the channel is still opening, congested or closed. */
  send(datagrams: Bytes[]): boolean {
    try {
      if (!this.#channel) this.#use(this.#connection.createDataChannel(label, { ordered: false, maxRetransmits: 0 }));
      const channel = this.#channel!;
      if (channel.readyState !== "open" || channel.bufferedAmount > maxBuffered) return false;
      for (const datagram of datagrams) channel.send(datagram);
      return true;
    } catch {
      return false;
    }
  }

  #use(channel: RTCDataChannel): void {
    this.#channel ??= channel;
    channel.binaryType = "arraybuffer";
    channel.onmessage = ({ data }) => {
      if (typeof data !== "string") this.#receive(new Uint8Array(data));
    };
  }
}
