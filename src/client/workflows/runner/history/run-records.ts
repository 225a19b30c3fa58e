/** The records of one run in a worker's memory, and their comparison with a delivered history. */
import { must } from "../../../../base/assert.ts";
import { checksumWithRecord, emptyHistoryChecksum } from "../../../../protocol/history-checksum.ts";
import type { DeliveredSession } from "../../../../protocol/verbs/requests.ts";
import { HistoryUsage } from "./history-usage.ts";

export class RunRecords {
  /** The history, including unwritten records. */
  readonly all: Uint8Array[] = [];
  readonly usage = new HistoryUsage();
  readonly #restarts: number;
  #bytes = 0;
  /** The node's checksum of the first `count` records. */
  #checked: { readonly count: number; readonly checksum: number };
  #packedCount = 0;

  /** `records` is the whole history of the delivery. */
  constructor({ run }: DeliveredSession, records: readonly Uint8Array[]) {
    const { restarts, history } = must(run);
    this.#restarts = restarts;
    this.#checked = history ?? { count: 0, checksum: emptyHistoryChecksum };
    for (const record of records) this.add(record);
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** Whether records were added since the run last entered the cache. */
  get hasNew(): boolean {
    return this.all.length > this.#packedCount;
  }

  add(record: Uint8Array): void {
    this.all.push(record);
    this.#bytes += record.length;
  }

  /** Adds the records of other workers. False if the delivered history is another one. */
  maybeCatchUp(delivered: DeliveredSession, added: readonly Uint8Array[]): boolean {
    for (const record of added) this.add(record);
    if (!this.#equals(delivered)) return false;
    this.#checked = must(delivered.run).history ?? this.#checked;
    return true;
  }

  /** Copies the new records, since each may keep a whole pool or network buffer alive. */
  pack(): void {
    const fresh = this.all.slice(this.#packedCount);
    const packed = new Uint8Array(fresh.reduce((sum, { length }) => sum + length, 0));
    let at = 0;
    for (const record of fresh) {
      packed.set(record, at);
      this.all[this.#packedCount++] = packed.subarray(at, (at += record.length));
    }
  }

  #equals({ records, run }: DeliveredSession): boolean {
    const { history, restarts } = must(run);
    const own = this.all;
    if (restarts !== this.#restarts || own.length !== (history?.count ?? records.length))
      return false;
    if (history === undefined)
      return records.every((record, place) => Buffer.compare(record, must(own[place])) === 0);
    const { count, checksum } = this.#checked;
    return own.slice(count).reduce(checksumWithRecord, checksum) === history.checksum;
  }
}
