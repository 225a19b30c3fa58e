/**
 * The part of a run that can outlast a delivery: its suspended code, and its records. All of it
 * follows from those records. What depends on the time, the signals or the epoch does not belong here.
 */
import { must } from "../../../../base/assert.ts";
import { checksumWithRecord, emptyHistoryChecksum } from "../../../../protocol/history-checksum.ts";
import type { DeliveredSession } from "../../../../protocol/verbs/requests.ts";
import type { SessionKeeper } from "../../../sessions/session-keeper.ts";
import { encodeInput } from "../calls/call-inputs.ts";
import type { Call } from "../calls/call-tree.ts";
import { Replay, type ReplayParts } from "../replay/replay.ts";
import { RetriedCalls } from "../retry/retried-calls.ts";

interface MemoryHost extends Pick<ReplayParts, "definition" | "code"> {
  readonly keeper: SessionKeeper;
}

/** Approximate heap sizes. A byte counts as a record, as an event, and as a value of the code. */
const weights = { run: 16_384, record: 450, openCall: 2_000, keptCall: 4_000, byte: 3 };

export class RunMemory {
  readonly replay: Replay;
  /** The history, including unwritten records. */
  readonly records: Uint8Array[] = [];
  /** For `push-order.ts`: the recorded refusals of full queues, up to this place. */
  readonly refusals = { count: 0, place: 0 };
  readonly #restarts: number;
  #bytes = 0;
  /** The node's checksum of the first `count` records. */
  #checked = { count: 0, checksum: emptyHistoryChecksum };
  #packedCount = 0;
  #retried: RetriedCalls | undefined;
  #fenced: WeakSet<Call> | undefined;

  /** `records` is the whole history. The code does not run yet. */
  constructor(
    { keeper, definition, code }: MemoryHost,
    { run }: DeliveredSession,
    records: readonly Uint8Array[],
  ) {
    const { id, version, restarts, atMs, history } = must(run);
    const { random, channel } = keeper.caller;
    const nowMs = Math.max(atMs, Math.floor(channel.serverNowMs()));
    this.replay = new Replay({ definition, code, id, version, random, nowMs });
    this.replay.encodeInput = (call) => encodeInput(call, keeper);
    this.#restarts = restarts;
    this.#checked = history ?? this.#checked;
    for (const record of records) this.add(record);
  }

  /** The size of the records. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Whether records were added since the run was last kept. */
  get hasNewRecords(): boolean {
    return this.records.length > this.#packedCount;
  }

  /** An estimate. It cannot include what the code builds from its values. */
  get heapBytes(): number {
    const { calls, undos, failures } = this.replay;
    const history = this.records.length * weights.record + this.#bytes * weights.byte;
    const keptCount = undos.stack.length + failures.count;
    const ofCalls = keptCount * weights.keptCall + calls.open.size * weights.openCall;
    return weights.run + ofCalls + history * (this.#retried === undefined ? 1 : 2);
  }

  /** Only a run that has been retried needs it. */
  get retried(): RetriedCalls {
    return (this.#retried ??= new RetriedCalls(this.replay));
  }

  /** The groups and pushes that got a fence during their stop. No worker sends them after that. */
  get fenced(): WeakSet<Call> {
    return (this.#fenced ??= new WeakSet());
  }

  add(record: Uint8Array): void {
    this.records.push(record);
    this.#bytes += record.length;
  }

  /**
   * Gives the code the records that other workers have added. If the delivered history is not this
   * one with those records, or they need a replay from the start, returns false and is unusable.
   */
  async maybeCatchUp(delivered: DeliveredSession, added: readonly Uint8Array[]): Promise<boolean> {
    for (const record of added) this.add(record);
    if (!this.#equals(delivered)) return false;
    this.#checked = must(delivered.run).history ?? this.#checked;
    return this.replay.maybeExtend(this.records);
  }

  /** Copies the new records, since each may keep a whole pool or network buffer alive. */
  pack(): void {
    const fresh = this.records.slice(this.#packedCount);
    const packed = new Uint8Array(fresh.reduce((sum, { length }) => sum + length, 0));
    let at = 0;
    for (const record of fresh) {
      packed.set(record, at);
      this.records[this.#packedCount++] = packed.subarray(at, (at += record.length));
    }
  }

  #equals({ records, run }: DeliveredSession): boolean {
    const { history, restarts } = must(run);
    const own = this.records;
    if (restarts !== this.#restarts || own.length !== (history?.count ?? records.length))
      return false;
    if (history === undefined)
      return records.every((record, place) => Buffer.compare(record, must(own[place])) === 0);
    const { count, checksum } = this.#checked;
    return own.slice(count).reduce(checksumWithRecord, checksum) === history.checksum;
  }
}
