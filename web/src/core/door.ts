import type { Bytes } from "../base/bytes.ts";
import { type Exports, findInstance, findInstanceNow, type Instance, type Slot } from "./instance.ts";
import { type CompiledModule, Refused, Trap } from "./module.ts";

const decoder = new TextDecoder();
const keptEffectBytes = 4096;

/** One core, with the calls of wasm/ABI.md. Each throws Refused or Trap. */
export class Door {
  readonly module: CompiledModule;
  #instance: Instance;
  #slot: Slot | undefined;
  #effects: Bytes | undefined;
  #crashed = false;

  private constructor(instance: Instance) {
    this.module = instance.module;
    this.#instance = instance;
  }

  static async make(module: CompiledModule): Promise<Door> {
    return new Door(await findInstance(module));
  }

  /** The core has gone from a shared instance through no fault of its own, and only `begin` helps. */
  get lost(): boolean {
    return !!this.#slot?.lost && !this.#crashed;
  }

  /** Makes the core from an `open` line or its whole state. Returns the effects of its start. */
  begin(base: string | Bytes): string {
    if (!this.#slot || this.#slot.lost) {
      if (!this.#instance.hasRoom) this.#instance = findInstanceNow(this.module);
      this.#slot = this.#instance.add();
    }
    return this.#call((exports) => {
      const size = write(exports, base);
      return decoder.decode(output(exports, typeof base === "string" ? exports.open(size) : exports.restore(size)));
    });
  }

  /** Steps the core with one frame. Returns its effects. */
  step(frame: string): string {
    return this.#call((exports) => decoder.decode(output(exports, exports.step(write(exports, frame)))));
  }

  /** Steps the core with a packed frame. Returns its packed effects, good until the next call. */
  stepPacked(frame: Bytes): Bytes {
    const effects = this.#call((exports) => output(exports, exports.step_packed(write(exports, frame))));
    // While they are read, a call of another core could grow the memory, which detaches the view.
    if (!this.#instance.isShared) return effects;
    if (effects.length > keptEffectBytes) return effects.slice();
    this.#effects ??= new Uint8Array(keptEffectBytes);
    this.#effects.set(effects);
    return this.#effects.subarray(0, effects.length);
  }

  /** The core's whole state. */
  snapshot(): Bytes {
    return this.#call((exports) => output(exports, exports.snapshot()).slice());
  }

  /** A record of the parts of its state that have changed since the last record, or of all. */
  changes(all: boolean): Bytes {
    return this.#call((exports) => output(exports, exports.changes(Number(all))).slice());
  }

  /** Frees the core. An instance that is not shared goes with its door. */
  close(): void {
    if (this.#slot && this.#instance.isShared) this.#instance.free(this.#slot);
  }

  #call<T>(action: (exports: Exports) => T): T {
    if (!this.#slot) throw new Trap("the core has not begun");
    try {
      return this.#instance.call(this.#slot, action);
    } catch (error) {
      this.#crashed ||= error instanceof Trap;
      throw error;
    }
  }
}

// The view is taken after input(), which may grow the memory. Lines are ASCII, and a loop over them beats TextEncoder.
function write({ input, memory }: Exports, data: string | Bytes): number {
  const { length } = data;
  const at = input(length) >>> 0;
  if (at === 0) throw new Refused(`an input of ${length} bytes exceeds the core's limit`);
  const view = new Uint8Array(memory.buffer as ArrayBuffer, at, length);
  if (typeof data === "string") for (let i = 0; i < length; i++) view[i] = data.charCodeAt(i);
  else view.set(data);
  return length;
}

function output(exports: Exports, length: number): Bytes {
  const at = exports.output() >>> 0;
  const bytes = new Uint8Array(exports.memory.buffer as ArrayBuffer, at, Math.abs(length));
  if (length < 0) throw new Refused(decoder.decode(bytes));
  return bytes;
}
