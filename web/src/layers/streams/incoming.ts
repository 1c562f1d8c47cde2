import { onAbort } from "../../base/async.ts";
import { type Bytes, readBlob } from "../../base/bytes.ts";
import { HyrouteError, messageOf } from "../../base/errors.ts";
import type { Source } from "../../base/held.ts";
import { checkOptions, type OptionNames } from "../../base/option-names.ts";
import { badOption } from "../../base/options.ts";
import { checkObservers, type Link } from "./link.ts";
import type { ReceiveBuffer } from "./receive-buffer.ts";
import { Saver } from "./saver.ts";
import type { AcceptOptions, IncomingStream } from "./types.ts";

// Browsers keep Blobs outside the page's heap, and large ones on disk.
const piecesPerBlob = 64;
const acceptOptions: OptionNames<AcceptOptions> = { progress: true, signal: true };

/** The application's side of an offered stream. A plain object, so that it works through the proxies of UI stores. */
export function incomingStream(link: Link, buffer: ReceiveBuffer, sender: Source, receiver?: string): IncomingStream {
  const { user, info } = sender;
  const { signal, route } = link;
  const { name = "", type = "", size, metadata } = route.offer;
  let accepted = false;
  let saver: Saver<unknown> | undefined;

  function accept(options: AcceptOptions = {}): void {
    checkObservers(options);
    checkOptions("receiving a stream", options, acceptOptions);
    if (accepted) throw new HyrouteError("bad-option", `the stream from ${route.remote} was already accepted`);
    accepted = true;
    link.observe(options);
  }

  function open(options?: AcceptOptions, drained?: () => void): ReadableStream<Bytes> {
    accept(options);
    buffer.grant();
    link.progress(0);
    const source: UnderlyingDefaultSource<Bytes> = {
      start(controller) {
        if (signal.aborted) controller.error(signal.reason);
        onAbort(signal, () => controller.error(signal.reason));
        buffer.onDrained = () => {
          controller.close();
          drained?.();
        };
      },
      pull: (controller) => buffer.read((piece) => controller.enqueue(piece)),
      cancel: (reason) => link.abort("cancelled", typeof reason === "string" ? reason : ""),
    };
    return new ReadableStream(source, { highWaterMark: 0 });
  }

  async function pipeTo(destination: WritableStream<Bytes>, options?: AcceptOptions): Promise<void> {
    if (destination?.locked !== false)
      throw badOption("destination", "an unlocked WritableStream (in Node.js, see Writable.toWeb)", destination);
    const readable = open(options);
    try {
      await copy(readable, destination);
    } catch (cause) {
      link.abort("cancelled", "the receiver cannot store it", link.error("cancelled", messageOf(cause), cause));
      throw cause;
    }
    link.finish();
  }

  return {
    from: route.remote,
    to: route.local,
    user,
    info,
    name,
    type,
    size,
    metadata,
    signal,
    pipeTo,
    accept: (options) => open(options, () => link.finish()),
    decline(reason = "") {
      if (saver) saver.discard = true;
      link.abort(accepted ? "cancelled" : "declined", String(reason));
    },
    async _save(files, options) {
      accept(options);
      const started = new Saver(link, buffer, files);
      saver = started;
      link.progress(0);
      return started.run(user, receiver);
    },
    async blob(options) {
      const blobs: Blob[] = [];
      const pieces: Bytes[] = [];
      const write = (piece: Bytes): void => {
        if (pieces.push(piece) === piecesPerBlob) blobs.push(new Blob(pieces.splice(0)));
      };
      let whole!: Blob;
      const close = async (): Promise<void> => {
        whole = new Blob([...blobs, ...pieces], { type });
        await readBlob(whole.slice(-1)); // a browser that ran out of Blob storage says so only on reading
      };
      await pipeTo(new WritableStream({ write, close }), options);
      return whole;
    },
  };
}

/**
 * Like the standard `pipeTo`, but waits for each write. That one fills the destination's queue, which Node.js's
 * `Writable.toWeb` lets grow to 16,384 chunks or more.
 */
async function copy(source: ReadableStream<Bytes>, destination: WritableStream<Bytes>): Promise<void> {
  const writer = destination.getWriter();
  const oneByOne = new WritableStream<Bytes>({
    start: (controller) => void writer.closed.catch((cause) => controller.error(cause)),
    write: (piece) => writer.write(piece),
    close: () => writer.close(),
    abort: (reason) => writer.abort(reason),
  });
  try {
    await source.pipeTo(oneByOne, { preventCancel: true }); // the caller tells the sender why
  } finally {
    writer.releaseLock();
  }
}
