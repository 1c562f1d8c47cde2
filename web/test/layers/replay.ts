// Replays one trace of scenarios/layers, whose README describes the format.
import assert from "node:assert/strict";
import { inspect } from "node:util";
import { HyrouteError } from "../../src/base/errors.ts";
import type { Layer } from "../../src/layers/port.ts";
import type { Rooms } from "../../src/layers/rooms/room.ts";
import { datagramTag, Reader } from "../../src/layers/rooms/wire.ts";
import { closeLayers } from "../../src/layers/waiting.ts";
import { type Action, FakePort, idle } from "./fake-port.ts";
import { Bindings, build, type Fields } from "./patterns.ts";

/** Makes a layer, and the application calls that its traces use. */
export type Driver = (port: FakePort) => { layer: Layer; calls: Record<string, (given: Fields) => unknown> };

export async function replay(driver: Driver, steps: Fields[]): Promise<void> {
  const run = new Replay(driver);
  for (const [i, step] of steps.entries()) {
    try {
      await run.step(step);
    } catch (cause) {
      assert.fail(`step ${i + 1}, ${JSON.stringify(step).slice(0, 200)}: ${(cause as Error).message}`);
    }
  }
}

class Replay {
  readonly #port = new FakePort((action) => this.#record(action));
  readonly #driven: ReturnType<Driver>;
  readonly #bindings = new Bindings();
  readonly #actions: Action[] = [];
  readonly #rules: Fields[] = [];
  readonly #named = new Map<string, Action>();
  // Where Go's leave and close return an error, TypeScript's warn. The traces have the error.
  #undelivered: HyrouteError | undefined;

  constructor(driver: Driver) {
    this.#driven = driver(this.#port);
  }

  async step(step: Fields): Promise<void> {
    await this.#perform("auto" in step ? step : this.#bindings.expand(step));
    const missing: Fields[] = (step.expect ?? []).flatMap((e: Fields) =>
      Array(e.times ?? e.repeat ?? 1)
        .fill(e.parts ?? [e])
        .flat(),
    );
    for (await idle(); this.#actions.length > 0; await idle())
      for (const action of this.#actions.splice(0)) this.#check(action, missing);
    if (missing.length > 0) throw new Error(`missing ${JSON.stringify(missing[0])}`);
  }

  async #perform(step: Fields): Promise<void> {
    const port = this.#port;
    if ("call" in step) void this.#call(step.as, () => this.#driven.calls[step.call]!(step.with ?? {}));
    else if ("close" in step) void this.#call(step.close, () => this.#close());
    else if ("answer" in step) this.#named.get(step.answer)!.answer!(step);
    else if ("deliver" in step) this.#deliver(step);
    else if ("datagram" in step) this.#deliverDatagram(step);
    else if ("change" in step) port.tell(step.change);
    else if ("renewable" in step) port.state.renewable = true;
    else if ("rules" in step) {
      port.hasRules = true;
      port.tell("recheck");
    } else if ("revoked" in step) {
      port.revoked = true;
      port.tell("down");
    } else if ("link" in step) {
      port.link = { roundTrip: step.link.roundTrip ?? 0, movingUntil: port.now() + (step.link.backlog ?? 0) };
    } else if ("auto" in step) this.#rules.push(step);
    else if ("wait" in step) await port.advance(step.wait);
    else throw new Error("unknown step");
  }

  async #call(name: string | undefined, call: () => unknown): Promise<void> {
    try {
      const value = await call();
      const undelivered = this.#undelivered;
      this.#undelivered = undefined;
      if (undelivered) throw undelivered;
      if (name) this.#record({ fields: { result: name, value } });
    } catch (error) {
      this.#record({ fields: { result: name, error } });
    }
  }

  async #close(): Promise<void> {
    const { layer } = this.#driven;
    const error = new HyrouteError("closed", "this runtime is closed");
    await closeLayers(this.#port, [layer]);
    layer.stop(error);
    this.#port.stop(error);
  }

  #deliver({ deliver: to, from, user, peer, path = "relay", body, control, as }: Fields): void {
    const message = { from, to, user, peer, path, code: control, value: new Uint8Array(build(body)) };
    const reply = (status: number, value?: unknown, relayOnly?: boolean): void =>
      as && this.#record({ fields: { reply: as, status, relayOnly }, value });
    if (control) this.#driven.layer.receive!(message, (taken) => reply(taken ? 200 : 500));
    else if (this.#port.endpoints.has(to)) this.#port.endpoints.get(to)?.(message, reply);
    else throw new Error(`${to} is not open`);
  }

  #deliverDatagram({ datagram: to, from, number, body }: Fields): void {
    this.#port.sendDatagrams = (peer, datagrams) => {
      for (const datagram of datagrams) {
        const reader = new Reader(datagram);
        reader.number();
        this.#record({ fields: { datagram: peer }, value: reader.rest() });
      }
      return true;
    };
    const bytes = new Uint8Array(build([datagramTag(from, to, number), ...body]));
    (this.#driven.layer as Rooms).receiveDatagram(from.split("/rooms/")[0], bytes);
  }

  #record(action: Action): void {
    const rule = this.#rules.findLast(({ auto }) => this.#matches(action, auto));
    const answer = (): void => action.answer!(this.#bindings.expand(rule!));
    if (action.fields.code === "undelivered") this.#undelivered = new HyrouteError("expired", action.fields.warning);
    else if (!rule || rule.off) this.#actions.push(action);
    else if (rule.delay) this.#port.after(rule.delay, answer);
    else answer();
  }

  // An event must meet the first expectation of an event.
  #check(action: Action, missing: Fields[]): void {
    const candidates = action.fields.event ? missing.filter(({ event }) => event).slice(0, 1) : missing;
    const met = candidates.find((pattern) => this.#matches(action, pattern));
    if (!met) {
      const { fields, value } = action;
      const body = value instanceof Uint8Array ? Buffer.from(value).toString("latin1", 0, 300) : value;
      throw new Error(`unexpected ${inspect({ ...fields, body }, { breakLength: Infinity })}`);
    }
    missing.splice(missing.indexOf(met), 1);
    if (met.as) this.#named.set(met.as, action);
    else if (met.send) action.answer!({});
  }

  #matches({ fields, value }: Action, pattern: Fields): boolean {
    const bindings = this.#bindings;
    const matchField = ([name, wanted]: [string, Fields[string]]): boolean => {
      if (name === "body") return value instanceof Uint8Array && bindings.matchBody(wanted, Buffer.from(value));
      if (name === "json") return !(value instanceof Uint8Array) && bindings.match(wanted, value);
      if (name === "warning") return !!fields.warning?.includes(wanted);
      return ["as", "times", "note"].includes(name) || bindings.match(wanted, fields[name]);
    };
    return !pattern.error === !fields.error && bindings.attempt(() => Object.entries(pattern).every(matchField));
  }
}
