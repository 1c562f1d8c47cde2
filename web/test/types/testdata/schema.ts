import type { Schema } from "hyroute";

export type Chat = { kind: "text"; text: string } | { kind: "typing" };
export interface Person {
  name: string;
  status?: "here" | "away";
}
export interface Order {
  id: number;
}
// An interface has no index signature, unlike an object type.
interface Rooms {
  lobby: { message: Chat; state: Person };
  [name: `board.${string}`]: { message: [x: number, y: number] };
}

export interface App extends Schema {
  rooms: Rooms;
  queues: { orders: Order; mail: string };
  topics: { news: string; [name: `prices.${string}`]: number };
  endpoints: {
    doubler: { message: number; reply: number };
    render: { message: Order; reply: Uint8Array; progress: { percent: number } };
    [name: `files/${string}`]: { message: "read"; reply: Blob };
    "*": { message: Chat; reply: boolean };
  };
}
