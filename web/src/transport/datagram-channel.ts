import type { Bytes } from "../base/bytes.ts";

const label = "hyroute-datagrams";
// Newer values make a longer queue useless.
const maxBuffered = 4096;
const maxDatagram = 2048;

/** The attribute in the offer or answer of a runtime that reads the channel. */
export const takesDatagrams = `a=${label}\r\n`;

/**
 * A connection's data channels that are unordered and never retransmit. Each side opens one for its own sending,
 * because werift announces its channel as ordered.
 */
export class DatagramChannel {
  readonly #connection: RTCPeerConnection;
  readonly #receive: (datagram: Bytes) => void;
  #channel: RTCDataChannel | undefined;
  #accepted = false;

  constructor(connection: RTCPeerConnection, receive: (datagram: Bytes) => void) {
    this.#connection = connection;
    this.#receive = receive;
    connection.ondatachannel = ({ channel }) => this.#accept(channel);
  }

  /** False if the channel is still opening, congested or closed. */
  send(datagrams: Bytes[]): boolean {
    try {
      const channel = this.#channel ?? this.#open();
      if (channel.readyState !== "open" || channel.bufferedAmount > maxBuffered) return false;
      for (const datagram of datagrams) channel.send(datagram);
      return true;
    } catch {
      return false;
    }
  }

  #open(): RTCDataChannel {
    this.#channel = this.#connection.createDataChannel(label, { ordered: false, maxRetransmits: 0 });
    this.#read(this.#channel);
    return this.#channel;
  }

  #accept(channel: RTCDataChannel): void {
    if (this.#accepted || channel.label !== label) {
      channel.close();
      return;
    }
    this.#accepted = true;
    this.#read(channel);
  }

  #read(channel: RTCDataChannel): void {
    channel.binaryType = "arraybuffer";
    channel.onmessage = ({ data }) => {
      if (typeof data !== "string" && data.byteLength <= maxDatagram) this.#receive(new Uint8Array(data));
    };
  }
}
