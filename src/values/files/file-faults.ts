/**
 * Decides what a failed read of a file means, after asking the other replicas for a copy. Without
 * one, the value is unreadable for as long as a replica that may have it cannot tell. Otherwise:
 *
 *     fault                        running node                stopped node
 *     wrong bytes, a short file    damaged                     damaged
 *     a missing file or index      damaged after ten minutes   damaged
 *     another system error         the same (read-retries.ts)  unreadable
 */
import { limits } from "../../base/limits.ts";
import type { Logger } from "../../base/logger.ts";
import type { Clock } from "../../base/time/clock.ts";
import type { ReadRetries } from "../read-retries.ts";
import type { NodeReference } from "../reference.ts";
import type { ValueFile } from "./value-file.ts";
import type { ValueDamage } from "../value-source.ts";
import type { Visit } from "../value-storage.ts";

/** Reports a value of which a replica may have a copy that it cannot supply now. */
export type OnDoubt = (reference: NodeReference, why: string) => void;

/** Supplies the values that are damaged on this node. */
export interface OtherReplicas {
  readonly exist: boolean;
  /** Resolves with the verified values that could be had. Never rejects. */
  copiesOf(
    references: readonly NodeReference[],
    onDoubt: OnDoubt,
  ): Promise<Map<NodeReference, Buffer>>;
}

/** A value that its file did not return intact. */
export interface Failure extends Pick<ValueDamage, "damage" | "mayPass"> {
  readonly reference: NodeReference;
  readonly bytes: Buffer;
  /** The system error of the file or its index, if there was one. */
  readonly code: string | undefined;
}

interface FaultParts {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly others: OtherReplicas;
  readonly retries: ReadRetries<ValueFile>;
}

export class FileFaults {
  readonly #parts: FaultParts;
  #isNodeRunning = false;

  constructor(parts: FaultParts) {
    this.#parts = parts;
  }

  /** Until this is called, the rules for a stopped node apply. */
  start(): void {
    this.#isNodeRunning = true;
  }

  /** Records the failures, and visits each value with another replica's copy if there is one. */
  async repair(file: ValueFile, failed: readonly Failure[], visit: Visit): Promise<void> {
    const { others, retries, clock } = this.#parts;
    file.health.markFailed();
    const doubts = new Map<NodeReference, string>();
    const references = failed.map(({ reference }) => reference);
    const copies = await others.copiesOf(references, (each, why) => doubts.set(each, why));
    if (copies.size > 0) file.health.markRepairable();
    const count = retries.unreadable.count + failed.length;
    for (const failure of failed) {
      const { reference, bytes, damage, mayPass } = failure;
      const copy = copies.get(reference);
      const doubt = doubts.get(reference);
      if (copy !== undefined) {
        this.#addDamaged(file, { ...failure, mayPass: false }, "reading it from another replica");
        visit(reference, copy, undefined);
      } else if (doubt !== undefined || this.#isPassing(file, failure)) {
        const cause = doubt === undefined ? damage : `${damage}, and ${doubt}`;
        const forMs = clock.monotonicMs() - this.#sinceMs(file, reference);
        this.#addUnreadable(file, { ...failure, damage: cause });
        visit(reference, bytes, { damage: cause, mayPass: true, unreadable: { forMs, count } });
      } else {
        this.#addDamaged(file, failure, '"truba verify" lists all damaged values');
        visit(reference, bytes, { damage, mayPass });
      }
    }
  }

  /**
   * Handles the failures of a read for another replica. Damage is not recorded, because the value
   * may be dead here. A read error is, or it would never count as damage and end the other's wait.
   */
  reportDoubts(file: ValueFile, failed: readonly Failure[], onDoubt: OnDoubt): void {
    for (const failure of failed) {
      if (!this.#isPassing(file, failure)) continue;
      file.health.markFailed();
      if (file.failures.sinceMs(failure.reference) === undefined)
        this.#addUnreadable(file, failure);
      onDoubt(failure.reference, failure.damage);
    }
  }

  #isPassing(file: ValueFile, { reference, code }: Failure): boolean {
    const { retries, clock } = this.#parts;
    if (code === undefined) return false;
    const sinceMs = this.#sinceMs(file, reference);
    if (code !== "ENOENT") return !retries.hasLasted(sinceMs);
    // A disk that reports a missing file works, even if no other value is left to prove it.
    return this.#isNodeRunning && clock.monotonicMs() - sinceMs < limits.valueUnreadableMaxMs;
  }

  #sinceMs(file: ValueFile, reference: NodeReference): number {
    return file.failures.sinceMs(reference) ?? this.#parts.clock.monotonicMs();
  }

  #addUnreadable(file: ValueFile, failure: Failure): void {
    const { failures } = file;
    if (failures.unreadableCount === 0) this.#log(failure, "cannot be read; its item waits");
    if (failures.awaitedCount === 0) file.health.markSuspect();
    failures.addUnreadable(failure.reference, failure.damage, this.#parts.clock.monotonicMs());
  }

  #addDamaged(file: ValueFile, failure: Failure, remedy: string): void {
    const { failures } = file;
    // A lost file would otherwise log a line for each of its values.
    if (failures.damaged.size === 0) this.#log(failure, `is damaged; ${remedy}`);
    if (!failure.mayPass) return failures.addDamaged(failure.reference);
    if (failures.awaitedCount === 0) file.health.markSuspect();
    failures.addLost(failure.reference, this.#parts.clock.monotonicMs());
  }

  #log({ reference: { partition, position }, damage }: Failure, text: string): void {
    this.#parts.logger.error({ partition, position, error: damage }, `a value on disk ${text}`);
  }
}
