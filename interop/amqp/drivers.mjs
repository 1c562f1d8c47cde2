// One interface to five AMQP clients. Each runs in a driver program with one connection, which reads a JSON command
// per line and answers {value} or {error, kind}. `kind` is the AMQP error condition, or the JMS exception.
import { isLong } from "../../internal/testbed/tier.mjs";
import { java, path, python, start } from "./programs.mjs";

const commands = {
  jakarta: () => java("jakarta", "Driver"),
  javax: () => java("javax", "Driver"),
  rhea: () => [process.execPath, path("rhea-driver.mjs")],
  proton: () => [python, path("proton_driver.py")],
  // Go caches the program, which ends with its input. Test files that run side by side could not build into one path.
  "go-amqp": () => ["go", "run", "-C", path("goamqp"), "."],
};

/** @typedef {{capability?: string, dynamic?: boolean, mode?: "copy" | "move"}} Terminus */

// javax is an older release of the same client as jakarta. Below the long tier, only Joram's suite tests it.
const usualNames = Object.keys(commands).filter((name) => name !== "javax" || isLong);

/** The clients to test. CLIENTS=rhea,proton selects some. */
export const clientNames = process.env.CLIENTS?.split(",") ?? usualNames;

/** @param {string} name */
export const isJms = (name) => name === "jakarta" || name === "javax";

/** @param {string} name */
export async function startClient(name) {
  const program = start(commands[name]());
  let links = 0;

  /** @param {object} command */
  async function call(command) {
    program.write(JSON.stringify(command));
    const { value, error, kind } = JSON.parse(await program.read());
    if (error !== undefined) throw Object.assign(new Error(error), { kind });
    return value;
  }

  /** @param {object} command */
  async function attach(command) {
    const link = ++links;
    return {
      address: await call({ ...command, link }),
      /** @type {(body: string, relay?: {to: string, jmsType: 0 | 1}) => Promise<void>} */
      send: (body, relay) => call({ op: "send", link, body, ...relay }),
      /** Sends the message that the client received last. */
      forward: () => call({ op: "forward", link }),
      /** @type {() => Promise<string>} */
      receive: () => call({ op: "receive", link }),
    };
  }

  return {
    /** @type {(url: string, login?: {user: string, password: string}) => Promise<void>} */
    connect: (url, login) => call({ op: "connect", url, ...login }),
    /** @type {(address: string | null, terminus?: Terminus) => ReturnType<typeof attach>} */
    sender: (address, terminus) => attach({ op: "sender", address, ...terminus }),
    /** @type {(address: string | null, terminus?: Terminus) => ReturnType<typeof attach>} */
    receiver: (address, terminus) => attach({ op: "receiver", address, ...terminus }),
    close: () => call({ op: "close" }),
    kill: program.kill,
  };
}
