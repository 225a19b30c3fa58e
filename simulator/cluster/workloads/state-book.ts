/** Shared by the queue and session workloads: all calls, stamps, request ids and partition tags. */
import { must } from "../../../src/base/assert.ts";
import type { Clock } from "../../../src/base/time/clock.ts";
import { chance, randomBelow } from "../../../src/base/random.ts";
import type { Random } from "../../../src/base/random.ts";
import { formatUuid, makeUuidV7 } from "../../../src/base/uuid.ts";
import { partitionOfSlot, slotOf } from "../../../src/slots/slots.ts";
import type { CheckReport } from "./machine-workload.ts";
import { stampBytes, stampedValue } from "./stamped-value.ts";
import { StateRequest } from "./state-request.ts";
import type { StateListener, StatePlan } from "./state-request.ts";

export class StateBook {
  readonly calls: StateRequest[] = [];
  /** A tag for each partition, which places a name there. */
  readonly tags: readonly string[];
  readonly #clock: Clock;
  readonly #listener: StateListener;
  #nextStamp = 1;

  /** `listener` gets each request's fate. */
  constructor(clock: Clock, partitions: number, listener: StateListener) {
    this.#clock = clock;
    this.#listener = listener;
    this.tags = tagsOf(partitions);
  }

  get nowMs(): number {
    return this.#clock.monotonicMs();
  }

  /**
   * Creates and records a request. `then` is called before the listener, for the first outcome
   * only.
   */
  request(plan: StatePlan, then?: StateListener): StateRequest {
    let isLate = false;
    const request = new StateRequest(plan, (one) => {
      if (!isLate) then?.(one);
      isLate = true;
      this.#listener(one);
    });
    this.calls.push(request);
    return request;
  }

  /** Counts the calls by their fate. */
  report(): CheckReport {
    const { calls } = this;
    const answered = calls.filter(({ fate }) => fate === "answered").length;
    const refused = calls.filter(({ fate }) => fate === "refused").length;
    const unknown = calls.length - answered - refused;
    return { calls: calls.length, answered, refused, unknown, histories: 0, undecided: 0 };
  }

  /** Returns a unique value of at most `maxBytes`. */
  stamped(random: Random, maxBytes: number): Buffer {
    const more = Math.max(0, maxBytes - stampBytes);
    return stampedValue(this.#nextStamp++, stampBytes + randomBelow(random, more + 1));
  }

  requestId(random: Random): string {
    // Simulates client clock skew.
    const skewMs = chance(random, 0.05) ? randomBelow(random, 100_000) - 50_000 : 0;
    return formatUuid(makeUuidV7(this.#clock.wallMs() + skewMs, random));
  }

  /** The partition of a session or a queue, by the tag in its name. */
  partitionOf(name: string): number {
    return this.tags.indexOf(must(/\{(.*)\}/.exec(name)?.[1], `${name} has a tag`));
  }
}

/** For each partition, the first tag that hashes to it. */
export function tagsOf(partitions: number): string[] {
  const tags: string[] = [];
  for (let found = 0, i = 0; found < partitions; i++) {
    const tag = `t${i}`;
    const partition = partitionOfSlot(slotOf(Buffer.from(tag)), partitions);
    if (tags[partition] !== undefined) continue;
    tags[partition] = tag;
    found++;
  }
  return tags;
}
