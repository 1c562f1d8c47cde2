/** The messages that have woken an object before their listeners exist. Their sessions' windows bound them. */
export class HeldMessages {
  readonly #isOpen: (address: string) => boolean;
  readonly #byAddress = new Map<string, (() => void)[]>();

  constructor(isOpen: (address: string) => boolean) {
    this.#isOpen = isOpen;
  }

  /** False if the message can be delivered now. Those that it would overtake have then been delivered. */
  add(address: string, deliver: () => void): boolean {
    if (this.#isOpen(address)) {
      this.#release(address);
      return false;
    }
    const held = this.#byAddress.get(address) ?? [];
    held.push(deliver);
    this.#byAddress.set(address, held);
    return true;
  }

  releaseOpened(): void {
    for (const address of this.#byAddress.keys()) if (this.#isOpen(address)) this.#release(address);
  }

  releaseAll(): void {
    for (const address of this.#byAddress.keys()) this.#release(address);
  }

  #release(address: string): void {
    const held = this.#byAddress.get(address) ?? [];
    this.#byAddress.delete(address);
    for (const deliver of held) deliver();
  }
}
