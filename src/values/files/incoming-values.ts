/**
 * Stores the values that follow a peer's checkpoint. Their packs stay outside the map until such a
 * checkpoint is installed, and outlast a failed transfer and a restart.
 *
 * A row gets a reference from its entry or from another row, so a dead value never returns. The
 * values of one checkpoint therefore include those that any later checkpoint has in the same range.
 */
import { must } from "../../base/assert.ts";
import { TrubaError } from "../../base/errors.ts";
import type { FileKeeper, KeeperParts } from "./file-keeper.ts";
import { PackSeries } from "./pack-series.ts";
import { decodeBlock } from "../value-block.ts";
import type { ValueFile } from "./value-file.ts";

interface IncomingParts extends KeeperParts {
  readonly keeper: FileKeeper;
}

/** Calls must not overlap. They reject with TrubaError or a system error. */
export interface ValueReceiver {
  /** This node has all values up to this position. */
  readonly after: number;
  write(block: Buffer): Promise<void>;
  /** Once this resolves, the checkpoint may be installed. */
  finish(): Promise<void>;
  /** Must follow the installation or failure. Complete packs stay. Never rejects. */
  end(): Promise<void>;
}

export class IncomingValues {
  receivedBytes = 0;
  readonly #parts: IncomingParts;
  readonly #receivers = new Map<number, ValueReceiver>();
  readonly #steps = new Set<Promise<void>>();

  constructor(parts: IncomingParts) {
    this.#parts = parts;
  }

  /** The position of the oldest checkpoint whose transfer can continue with the packs so far. */
  minPosition(partition: number): number {
    return this.#parts.map.incomingOf(partition).at(-1)?.transfer ?? 0;
  }

  /** Receives the values of the checkpoint at `position`. Throws TrubaError STOPPED. */
  receive(partition: number, position: number): ValueReceiver {
    const { map, writer, keeper, wal } = this.#parts;
    if (position < this.minPosition(partition)) {
      const text = `the checkpoint of partition ${partition} is older than the values received so far`;
      throw new TrubaError("STOPPED", text);
    }
    const mustRun = (): void => {
      if (this.#receivers.get(partition) !== receiver)
        throw new TrubaError("STOPPED", "the checkpoint transfer has ended");
    };
    const packs = new PackSeries(this.#parts, {
      packBytes: wal.segmentBytes / 2,
      create: () => writer.newPack(0),
      complete(pack) {
        mustRun();
        map.addIncoming(pack, position);
        writer.markStale();
      },
    });
    let last: Promise<void> | undefined;
    const step = async (work: () => Promise<void>): Promise<void> => {
      mustRun();
      const running = (last = work().then(() => writer.flush()));
      this.#steps.add(running);
      await running.finally(() => this.#steps.delete(running));
    };
    const receiver: ValueReceiver = {
      after: this.#lastStored(partition),
      write: (block) => step(() => this.#write(packs, partition, block)),
      finish: () => step(() => packs.finish()),
      end: async () => {
        if (this.#receivers.get(partition) === receiver) this.#receivers.delete(partition);
        await last?.catch(() => {});
        keeper.delete(packs.abandon());
      },
    };
    this.#receivers.set(partition, receiver);
    return receiver;
  }

  /** A replica that has caught up through the log needs no packs. */
  discardUpTo(partition: number, position: number): void {
    if (!this.#receivers.has(partition) && this.minPosition(partition) <= position)
      this.discard(partition);
  }

  discard(partition: number): void {
    const { map, keeper } = this.#parts;
    const packs = map.takeIncoming(partition);
    this.#receivers.delete(partition);
    if (packs.length === 0) return;
    for (const pack of packs) pack.markDropped();
    keeper.rewriteCatalog();
    keeper.delete(packs);
  }

  async stop(): Promise<void> {
    const ends = [...this.#receivers.values()].map((receiver) => receiver.end());
    await Promise.allSettled([...ends, ...this.#steps]);
  }

  /** Segments that the catalog lacks do not count: the installation makes the log forget them. */
  #lastStored(partition: number): number {
    const { map } = this.#parts;
    const isStored = ({ isListed, shares }: ValueFile): boolean =>
      isListed && shares.has(partition);
    const newest = map.incomingOf(partition).at(-1) ?? map.released.findLast(isStored);
    return newest === undefined ? 0 : must(newest.shares.get(partition)).last;
  }

  async #write(packs: PackSeries, partition: number, block: Buffer): Promise<void> {
    const { files, directory, wal, writer } = this.#parts;
    // The packs stay, so they would otherwise block the log of all partitions for good.
    if (files.freeBytesSync(directory) < block.length + wal.segmentBytes)
      throw new TrubaError("DISKFULL", `the values of partition ${partition} do not fit the disk`);
    await writer.create();
    for (const value of decodeBlock(block, partition)) {
      await packs.add(value);
      this.receivedBytes += value.bytes.length;
    }
  }
}
