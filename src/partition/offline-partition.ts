/** A partition's state without a running node or a log, for offline backups and for restores. */
import { assert } from "../base/assert.ts";
import type { Environment } from "../base/environment.ts";
import { runInSlices } from "../base/time/steps.ts";
import type { LogEntry } from "../log/shared-log.ts";
import type { Moment } from "../machines/machine.ts";
import { releasedOutcomesMaxBytes } from "../machines/once/released-outcomes.ts";
import type { RowSlot } from "../machines/row-slots.ts";
import { MachineStack } from "../machines/stack.ts";
import { referringTables } from "../machines/threshold.ts";
import type { CheckpointStore } from "../state/checkpoint-store.ts";
import { State } from "../state/state.ts";
import type { Table } from "../state/table.ts";
import type { PartitionValues } from "../values/partition-values.ts";
import type { Reference } from "../values/reference.ts";
import { eachReferenceOfRow } from "../values/row-values.ts";
import { AbsentLog } from "./absent-log.ts";
import { BatchApplier, type OwnBatches } from "./apply.ts";
import { Checkpointer } from "./checkpointer.ts";
import { DigestCheck } from "./digest-check.ts";
import type { ManifestState } from "./manifest-state.ts";
import { Writers } from "./writers.ts";

const noWaiters: OwnBatches = {
  waitersOfBatch: () => undefined,
  settle() {},
  batchSkipped() {},
  poppedElsewhere() {},
  giveBack() {},
};

export interface TableRows {
  readonly table: Table;
  readonly addresses: readonly number[];
}

interface OfflineParts {
  readonly id: number;
  readonly partitions: number;
  readonly store: CheckpointStore;
  /** Needed to apply entries, and to export values. */
  readonly values?: PartitionValues;
}

export class OfflinePartition {
  readonly id: number;
  readonly store: CheckpointStore;
  readonly state: State;
  readonly stack: MachineStack;
  readonly checkpointer: Checkpointer;
  readonly moment: Moment = { timestamp: 0, position: 0, number: 0, seed: 0 };
  readonly #environment: Environment;
  readonly #writers = new Writers();
  readonly #digest = new DigestCheck(0, () => {});
  readonly #values: PartitionValues | undefined;
  readonly #apply: BatchApplier;

  constructor(environment: Environment, { id, partitions, store, values }: OfflineParts) {
    const { clock, random, logger } = environment;
    const { moment } = this;
    const state = new State(random.u32());
    const releasedMaxBytes = Math.floor(releasedOutcomesMaxBytes / partitions);
    const stack = new MachineStack(state, moment, {
      partitionsCount: partitions,
      releasedMaxBytes,
      values,
    });
    const shared = { node: 0, state, stack, moment, digest: this.#digest, writers: this.#writers };
    const log = new AbsentLog();
    this.id = id;
    this.store = store;
    this.state = state;
    this.stack = stack;
    this.checkpointer = new Checkpointer({
      ...shared,
      partition: id,
      log,
      store,
      clock,
      logger,
      values,
    });
    this.#values = values;
    this.#environment = environment;
    this.#apply = new BatchApplier(shared);
  }

  /** The digest that a running replica has at the same position. */
  get digest(): number {
    return this.#apply.digest;
  }

  /** Applies the next entry. Throws TrubaError DATADAMAGED or DATAVERSION. */
  async apply(entry: LogEntry): Promise<void> {
    await this.#apply.prepare(entry);
    this.#apply.entry(entry, noWaiters);
  }

  /**
   * Removes everything that ties the state to its original cluster, and skips ahead to the
   * operation `number`, so that none of that cluster's ids, leases, epochs and versions is reused.
   */
  detach(number: number): void {
    const { moment } = this;
    assert(number > moment.number, "a restore must skip operation numbers");
    moment.number = number;
    // Tasks that are pushed from the inbox get their salt from it.
    moment.seed = this.#environment.random.u32();
    this.stack.detach(moment);
    this.#writers.restore("");
    this.#digest.noted = { number: 0, digest: 0 };
  }

  /** Copies some rows of another partition, and continues from its position and counters. */
  async inherit(parent: OfflinePartition, tables: readonly TableRows[]): Promise<void> {
    for (const { table, addresses } of tables) {
      for (const address of addresses) {
        const [key, body] = [table.keyStart(address), table.bodyStart(address)];
        const source = table.slab.buffer(address);
        const bodyBytes = table.bodyEnd(address) - body;
        this.state.load(table.id, source, key, body - key, body, bodyBytes, false);
      }
    }
    Object.assign(this.moment, parent.moment, { seed: this.#environment.random.u32() });
    this.stack.releasedOnce.restoreHorizon(parent.stack.releasedOnce.horizon);
    await runInSlices(this.stack.loaded(), this.#environment.clock);
    await this.state.touchAll(this.#environment.clock);
  }

  /** Adds the changed rows to the checkpoint. The state must not be changed afterwards. */
  async write(log: Pick<ManifestState, "term" | "token" | "installed">): Promise<void> {
    const rows = this.state.freeze();
    await rows.sort(this.#environment.clock);
    const manifest = { ...this.checkpointer.manifestState(), ...log };
    await this.store.addDelta(rows, manifest, this.state.liveBytes);
    this.#values?.frozen();
    this.#values?.checkpointed(this.moment.position);
  }

  /** Visits each reference, with the slot of its row. */
  eachReference(visit: (reference: Reference, slot: RowSlot) => void): void {
    for (const { table, slotOf } of this.stack.values.liveBytes > 0 ? this.stack.rowSlots() : []) {
      const layout = referringTables.find(({ id }) => id === table.id);
      if (layout === undefined) continue;
      table.each((address) =>
        eachReferenceOfRow(table, layout, address, (each) => visit(each, slotOf(address))),
      );
    }
  }
}
