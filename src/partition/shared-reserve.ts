/** The decisions about the last reserve that concern all replicas of a node. */
import { limits } from "../base/limits.ts";
import type { Clock } from "../base/time/clock.ts";
import type { MachineStack } from "../machines/stack.ts";

interface ReserveParts {
  readonly clock: Clock;
  replicas(): readonly { readonly id: number; readonly stack: MachineStack }[];
  dataBytes(): number;
}

interface Writer {
  readonly partition: number;
  readonly session: number;
}

/** The last reserve's share of the data once it is used up. */
const reserveShare = 1 / 8;

export class SharedReserve {
  readonly #parts: ReserveParts;
  #writer: Writer | undefined;
  #wroteAtMs = 0;

  constructor(parts: ReserveParts) {
    this.#parts = parts;
  }

  /** Whether the kept results of runs fill it. Then more ends would only add to them. */
  get isFullOfResults(): boolean {
    let bytes = 0;
    for (const { stack } of this.#parts.replicas()) bytes += stack.workflows.outcomesBytes;
    return bytes > reserveShare * this.#parts.dataBytes();
  }

  /**
   * Lets one held session at a time add large records, until its delivery ends. If all did, the
   * reserve could be used up before any of them has freed its records or its worker's slot.
   */
  maybeClaim(writer: Writer): boolean {
    const nowMs = this.#parts.clock.monotonicMs();
    const { partition, session } = this.#writer ?? writer;
    const isOther = partition !== writer.partition || session !== writer.session;
    if (isOther && nowMs < this.#wroteAtMs + limits.favouredPauseMaxMs) {
      const replica = this.#parts.replicas().find(({ id }) => id === partition);
      if (replica?.stack.sessions.rowOf(session)?.state === "active") return false;
    }
    this.#writer = writer;
    this.#wroteAtMs = nowMs;
    return true;
  }
}
