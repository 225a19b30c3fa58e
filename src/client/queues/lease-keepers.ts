/**
 * A client's {@link LeaseKeeper} for each queue that it takes tasks or results from. A program may
 * use any number of queues in turn, so keepers that are not in use are dropped. Hence a caller must
 * put a keeper to use at once, and ask again the next time.
 */
import { limits } from "../../base/limits.ts";
import type { Loss } from "../../protocol/channel.ts";
import type { Caller } from "../caller.ts";
import { LeaseKeeper } from "./lease-keeper.ts";

interface Entry {
  readonly keeper: LeaseKeeper;
  readonly onLoss: (loss: Loss) => void;
}

export class LeaseKeepers {
  readonly #caller: Caller;
  readonly #entries = new Map<string, Entry>();
  /** It doubles with the keepers in use, so that a sweep costs a constant for each new keeper. */
  #sweepAtCount: number = limits.unusedQueuesKeptCount;

  constructor(caller: Caller) {
    this.#caller = caller;
    caller.channel.onTimeJump?.(() => {
      for (const keeper of this.all) keeper.checkLeases();
    });
  }

  get all(): LeaseKeeper[] {
    return Array.from(this.#entries.values(), ({ keeper }) => keeper);
  }

  find(queue: string): LeaseKeeper | undefined {
    return this.#entries.get(queue)?.keeper;
  }

  of(queue: string): LeaseKeeper {
    const known = this.find(queue);
    if (known !== undefined) return known;
    if (this.#entries.size >= this.#sweepAtCount) this.#sweep();
    const keeper = new LeaseKeeper(this.#caller, queue);
    const onLoss = (loss: Loss): void => keeper.disconnected(loss);
    this.#entries.set(queue, { keeper, onLoss });
    this.#caller.channel.onLoss?.(onLoss, keeper);
    return keeper;
  }

  #sweep(): void {
    for (const [queue, { keeper, onLoss }] of this.#entries) {
      if (keeper.isInUse) continue;
      this.#entries.delete(queue);
      this.#caller.channel.offLoss?.(onLoss);
    }
    this.#sweepAtCount = 2 * this.#entries.size + limits.unusedQueuesKeptCount;
  }
}
