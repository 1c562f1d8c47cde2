// The answers of the HTTP API, as far as the console reads them. The node's openapi.json describes them.

/** What a listing has beside its items. */
export interface Paging {
  next?: string;
  total?: number;
  complete?: boolean;
  warning?: string;
}

export interface Connections extends Paging {
  total: number;
  connections: {
    id: string;
    user?: string;
    address: string;
    runtime?: string;
    protocol: string;
    node?: string;
    ageMs: number;
    waitingBytes: number;
    roundTripMs?: number;
  }[];
}

export interface Rooms extends Paging {
  rooms: { room: string; members: number }[];
}

export interface Members extends Paging {
  members: { id: string; address: string; user?: string; state: unknown; readOnly: boolean }[];
}

export interface Logs extends Paging {
  logs: { room: string; entries: number; bytes: number; written: string; secret: boolean }[];
}

export interface LogItem {
  position: string;
  type: string;
  id?: string;
  time?: string;
  user?: string;
  value?: unknown;
  text?: string;
  bytes?: string;
  cbor?: string;
}

export interface Queues extends Paging {
  waiting: number;
  queues: {
    at: string;
    subscription?: string;
    id?: string;
    user?: string;
    client?: string;
    waiting: number;
    held: number;
    consumers: number;
  }[];
}
