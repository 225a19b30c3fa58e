/**
 * The logs of scripts/release/store-operations.ts, and the replica that applies them then and
 * today.
 */
import type { Json } from "../../../src/base/json.ts";
import { operationCodes } from "../../../src/machines/operation.ts";
import { type Outcome, done } from "../../../src/machines/outcome.ts";
import { BatchWaiters } from "../../../src/partition/answer.ts";
import { BatchApplier } from "../../../src/partition/apply.ts";
import { DigestCheck } from "../../../src/partition/digest-check.ts";
import { Writers } from "../../../src/partition/writers.ts";
import { Slab } from "../../../src/state/slab.ts";
import { BaseReplica } from "../../machines/base-replica.ts";

export interface StoredEntry {
  /** A batch of one operation or group, in base64. */
  readonly batch: string;
  readonly outcome: Json;
  /** The digest after the entry. */
  readonly digest: number;
}

/** The whole log of one partition. */
export interface StoredLog {
  readonly scene: string;
  readonly level: number;
  readonly entries: readonly StoredEntry[];
}

export const ownNode = 1;

/** No node writes these operations at feature level 6 or later. */
export const retiredCodes: ReadonlySet<number> = new Set([
  operationCodes.workflowRewind,
  operationCodes.workflowRetryOnly,
]);

export class LogReplica {
  readonly writers = new Writers();
  readonly check = new DigestCheck(ownNode, () => {});
  machines: BaseReplica;

  /** Replicas may share a slab, which is slow to allocate. */
  constructor(slab = new Slab()) {
    this.machines = new BaseReplica(1, slab);
  }

  apply(batch: Buffer): { outcome: Outcome; digest: number } {
    const { state, stack, moment, values } = this.machines;
    const parts = { state, stack, moment, digest: this.check, writers: this.writers };
    const applier = new BatchApplier({ ...parts, node: ownNode });
    const position = moment.position + 1;
    const waiters = new BatchWaiters();
    let outcome: Outcome = done;
    waiters.add({ settle() {} }, 0);
    values.entries.set(position, batch);
    applier.entry(
      { position, batch },
      {
        waitersOfBatch: () => waiters,
        settle: (_sink, _tag, given) => void (outcome = given),
        batchSkipped() {},
        poppedElsewhere() {},
        giveBack() {},
      },
    );
    return { outcome, digest: applier.digest };
  }

  /** Keeps only the rows, as a restart from a checkpoint does. */
  restart(): void {
    this.machines = new BaseReplica(2, this.machines.slab).restore(this.machines);
  }
}

/** Leaves out the texts of refusals, which may be reworded. The digest covers the stored ones. */
export function outcomeAsJson(value: unknown): Json {
  if (value instanceof Uint8Array) return Buffer.from(value).toString("latin1");
  if (typeof value === "bigint" || value === Infinity) return String(value);
  if (Array.isArray(value)) return value.map(outcomeAsJson);
  if (typeof value !== "object" || value === null) return (value ?? null) as Json;
  return Object.fromEntries(
    Object.entries(value)
      .filter(([name, member]) => name !== "text" && member !== undefined)
      .map(([name, member]) => [name, outcomeAsJson(member)]),
  );
}
