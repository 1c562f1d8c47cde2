import { inMicrotask } from "../base/async.ts";
import { type Json, readJson } from "../base/json.ts";

/** A message that is sent after the handshake. */
interface Question {
  readonly text: string;
  answered(json: Json): void;
}

/** A socket that is opened beside one that may be dead, and waits at the node's handshake. */
export class SpareSocket {
  readonly url: string;
  /** Set while it works: the socket, and the node's first message. */
  ready: { socket: WebSocket; greeting: MessageEvent } | undefined;
  #socket: WebSocket | undefined;

  /** `settled` is told when it works, and when it has failed. */
  constructor(url: string, open: (url: string) => WebSocket, settled: (works: boolean) => void, question: Question) {
    this.url = url;
    try {
      const socket = open(url);
      this.#socket = socket;
      socket.onmessage = (greeting) => {
        socket.onmessage = ({ data }) => {
          const json = readJson(data);
          if (typeof json !== "string") question.answered(json);
        };
        socket.send(question.text);
        this.ready = { socket, greeting };
        settled(true);
      };
      socket.onerror = socket.onclose = () => {
        this.close();
        settled(false);
      };
    } catch {
      inMicrotask(() => settled(false));
    }
  }

  close(): void {
    const socket = this.#socket;
    this.ready = this.#socket = undefined;
    if (!socket) return;
    socket.onmessage = socket.onclose = null;
    socket.onerror = () => undefined; // without a listener the ws library ends the program
    socket.close();
  }
}
