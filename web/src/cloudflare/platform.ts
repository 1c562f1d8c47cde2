// The parts of the Workers API that this package uses.
import { HyrouteError } from "../base/errors.ts";

export interface SqlStorage {
  readonly sql: { exec(query: string, ...values: unknown[]): { toArray(): Record<string, unknown>[] } };
  transactionSync(action: () => void): void;
}

export interface AlarmStorage {
  getAlarm(): Promise<number | null>;
  setAlarm(time: number | Date): Promise<void>;
  deleteAlarm(): Promise<void>;
}

interface Transaction extends AlarmStorage {
  rollback(): void;
}

export interface ObjectStorage extends SqlStorage, AlarmStorage {
  sync(): Promise<void>;
  deleteAll(...options: unknown[]): Promise<void>;
  transaction<T>(action: (transaction: Transaction) => T, ...options: unknown[]): Promise<Awaited<T>>;
}

export interface HibernatableSocket extends WebSocket {
  serializeAttachment(value: unknown): void;
  deserializeAttachment(): unknown;
}

export interface ObjectState {
  readonly id: { readonly name?: string };
  readonly storage: ObjectStorage;
  acceptWebSocket(socket: WebSocket, tags: string[]): void;
  getWebSockets(tag?: string): HibernatableSocket[];
  abort(reason: string): void;
}

export interface ObjectNamespace<Id> {
  idFromName(name: string): Id;
  get(id: Id): { fetch(request: Request): Promise<Response> };
}

/** Reads a variable or secret of the worker. */
export function optionalSetting(env: unknown, name: `HYROUTE_${string}`): string | undefined {
  const value = (env as Record<string, unknown> | undefined)?.[name];
  return (typeof value === "string" && value.trim()) || undefined;
}

/** Throws `bad-option` if the setting is missing. */
export function setting(env: unknown, name: "HYROUTE_URL" | "HYROUTE_SECRET"): string {
  const value = optionalSetting(env, name);
  if (value) return value;
  const where = name === "HYROUTE_URL" ? "vars in the wrangler configuration" : "`wrangler secret put` or .dev.vars";
  throw new HyrouteError("bad-option", `env.${name} is not set; set it with ${where}`);
}
