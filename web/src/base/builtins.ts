// The parts of Node.js that this folder uses. Its own declarations would add its globals to the browser code too.

interface Server {
  listen(options: { path: string; exclusive: boolean }, listening: () => void): Server;
  on(event: "error", handler: (error: Error) => void): Server;
  unref(): Server;
  close(): void;
}

export interface Socket {
  on(event: "connect" | "error", handler: (error?: Error) => void): Socket;
}

export interface Stats {
  ino: number;
  size: number;
  mtimeMs: number;
  isFile(): boolean;
}

export interface FileHandle {
  read(buffer: Uint8Array, offset: number, length: number, position: number): Promise<{ bytesRead: number }>;
  write(buffer: Uint8Array, offset: number, length: number, position: number): Promise<{ bytesWritten: number }>;
  stat(): Promise<Stats>;
  truncate(size: number): Promise<void>;
  sync(): Promise<void>;
  close(): Promise<void>;
}

interface Require {
  (name: string): unknown;
  cache: Record<string, { exports: unknown }>;
}

type Bytes = Uint8Array<ArrayBuffer>;
type AsJwk = { format: "jwk" };

interface Jwk {
  kty?: string;
  crv?: string;
  x: string;
  d?: string;
}

export interface KeyObject {
  export(options: AsJwk): Jwk & { d: string };
}

interface Hash {
  update(data: Bytes): Hash;
  digest(): Bytes;
}

export interface NodeCrypto {
  createHash(algorithm: string): Hash;
  createHmac(algorithm: string, key: Bytes): Hash;
  createPrivateKey(key: Uint8Array | (AsJwk & { key: Jwk }) | { key: Bytes; format: "der"; type: "pkcs8" }): KeyObject;
  createPublicKey(key: AsJwk & { key: Jwk }): KeyObject;
  diffieHellman(keys: { privateKey: KeyObject; publicKey: KeyObject }): Bytes;
  generateKeyPairSync(
    type: "x25519",
    options: Record<`${"public" | "private"}KeyEncoding`, AsJwk>,
  ): { privateKey: Jwk };
  randomBytes(size: number): Bytes;
  sign(algorithm: null, data: Bytes, key: KeyObject): Bytes;
  verify(algorithm: null, data: Bytes, key: KeyObject, signature: Bytes): boolean;
}

interface Builtins {
  buffer: { Buffer: { from(text: string, encoding: "base64"): Uint8Array } };
  fs: {
    constants: Record<"O_CREAT" | "O_NOFOLLOW" | "O_NONBLOCK" | "O_RDWR", number>;
    promises: {
      mkdir(path: string, options: { recursive: true }): Promise<unknown>;
      open(path: string, flags: string | number): Promise<FileHandle>;
      readdir(path: string): Promise<string[]>;
      rename(from: string, to: string): Promise<void>;
      lstat(path: string): Promise<Stats>;
      stat(path: string): Promise<Stats>;
      statfs(path: string): Promise<{ bavail: number; blocks: number; bsize: number }>;
      unlink(path: string): Promise<void>;
    };
    existsSync(path: string | URL): boolean;
    mkdirSync(path: string, options: { recursive: true; mode: number }): void;
    realpathSync(path: string): string;
    fstatSync(file: number): Stats;
    statSync(path: string): Stats;
    statSync(path: string, options: { bigint: true }): { dev: bigint; ino: bigint };
    openSync(path: string, flags: string | number, mode?: number): number;
    closeSync(file: number): void;
    fsyncSync(file: number): void;
    readFileSync(path: string): Uint8Array;
    writeFileSync(file: number, data: Uint8Array): void;
    writeSync(file: number, text: string, position: number): number;
    renameSync(from: string, to: string): void;
    truncateSync(path: string, size: number): void;
  };
  crypto: NodeCrypto;
  diagnostics_channel: Record<"subscribe" | "unsubscribe", (name: string, handler: (message: unknown) => void) => void>;
  module: { createRequire(from: string): Require };
  net: {
    connect(options: { host: string; port: number; signal: AbortSignal }): Socket;
    createServer(connected: (socket: { destroy(): void }) => void): Server;
    isIP(text: string): number;
    BlockList: new () => {
      addSubnet(address: string, prefix: number, family: string): void;
      check(address: string, family: string): boolean;
    };
  };
  os: { platform(): string };
  path: Record<"basename" | "dirname" | "resolve", (path: string) => string>;
  tls: { connect(options: { socket: Socket; host: string; servername: string }): Socket };
  zlib: { brotliDecompressSync(data: Uint8Array): Uint8Array<ArrayBuffer>; crc32(data: Uint8Array): number };
}

export function builtin<Name extends keyof Builtins>(name: Name): Builtins[Name] {
  const { process } = globalThis as { process?: { getBuiltinModule?(name: string): Builtins[Name] } };
  if (!process?.getBuiltinModule) throw new Error(`hyroute needs Node.js 20.16 or later for node:${name}`);
  return process.getBuiltinModule(`node:${name}`);
}

/** Whether this is a runtime other than Node.js whose node:crypto is only an imitation, or throws. */
export function imitatesNode(): boolean {
  return ["Deno", "Bun", "WebSocketPair", "EdgeRuntime"].some((name) => name in globalThis);
}
