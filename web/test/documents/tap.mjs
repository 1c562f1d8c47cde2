// Watches a provider's room from outside, and counts what the provider is given.

export class Tap {
  /** Of the messages, and of the log's entries and snapshots. */
  bytes = 0;
  /** The log's ID, and the index of the last item. */
  read = "";
  /** The member may have had to ask for something again. A stalled process causes that too. */
  disturbed = false;
  /** @type {import("hyroute").Room | undefined} */
  room;
  /** @type {import("hyroute").RoomLog | undefined} */
  log;
  #runtime;

  /** @param {import("hyroute").Runtime} runtime */
  constructor(runtime) {
    this.#runtime = runtime;
  }

  /** A provider uses no more of its runtime. @type {import("hyroute").Runtime["join"]} */
  async join(name, options) {
    const room = await this.#runtime.join(name, options);
    const openLog = room.openLog.bind(room);
    this.room = room;
    room.openLog = async (options) => {
      const log = await openLog(options);
      const read = log.read.bind(log);
      log.read = (options) => this.#count(log, read(options));
      this.log = log;
      return log;
    };
    room.on("leave", ({ reason }) => {
      this.disturbed ||= reason === "lost" || reason === "slow";
    });
    room.on("gap", () => {
      this.disturbed = true;
    });
    room.on("message", ({ value }) => {
      this.bytes += value.length;
    });
    return room;
  }

  /** @param {import("hyroute").RoomLog} log @param {AsyncIterable<import("hyroute").RoomLogItem>} items */
  async *#count(log, items) {
    for await (const item of items) {
      this.bytes += item.value?.length ?? 0;
      this.read = `${log.info.id} ${item.position.split(".")[1]}`;
      yield item;
    }
  }
}
