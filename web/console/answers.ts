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
    names?: string[];
    client?: string;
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

export interface Queue {
  at: string;
  subscription?: string;
  id?: string;
  user?: string;
  client?: string;
  waiting: number;
  ready: number;
  delayed: number;
  held: number;
  consumers: number;
  bytes: number;
  memoryBytes: number;
  oldestMs: number;
  inPerSecond: number;
  outPerSecond: number;
  growing?: boolean;
  deadLetters?: boolean;
}

export interface Queues extends Paging {
  waiting: number;
  queues: Queue[];
}

export interface Holder {
  connection?: string;
  user?: string;
  names?: string[];
  client?: string;
  address?: string;
  protocol?: string;
  internal?: boolean;
  offline?: boolean;
  held: number;
  heldBytes: number;
  oldestMs: number;
}

export interface InspectedQueue extends Queue {
  retrying: number;
  failed: number;
  holders: Holder[];
}

export interface Messages extends Paging {
  /** For dead letters, where they are. */
  queue?: string;
  messages: {
    time?: string;
    due?: string;
    from?: string;
    user?: string;
    reason?: string;
    size: number;
    text?: string;
    bytes?: string;
  }[];
}

export interface Usage extends Paging {
  usage: { user: string; bytes: number; sentBytes: number; subscribedBytes: number; quotaBytes?: number }[];
}
