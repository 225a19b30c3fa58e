/** The kept entries and the pieces of one log, as in src/postgres/value-schema.ts. */
import { must } from "../../src/base/assert.ts";
import type { DatabaseEntry } from "../../src/log/database/log-database.ts";
import { type LiveRange, keptEntryMinRatio } from "../../src/log/database/stored-values.ts";
import { type Reference, referenceKey } from "../../src/values/reference.ts";

/** Few, so that a pass takes several steps. */
const stepMaxEntries = 50;

export class KeptValues {
  /** The entries below the trim position that still exist. */
  readonly entries: Map<number, DatabaseEntry>;
  readonly pieces: Map<string, { readonly position: number; readonly bytes: Buffer }>;

  constructor(dumped?: KeptValues) {
    this.entries = new Map(dumped?.entries);
    this.pieces = new Map(dumped?.pieces);
  }

  get bytes(): number {
    const batches = [...this.entries.values()].map(({ batch }) => batch);
    const pieces = [...this.pieces.values()].map(({ bytes }) => bytes);
    return [...batches, ...pieces].reduce((sum, { length }) => sum + length, 0);
  }

  /** Returns the position that it has reached. */
  compact({ after, upTo, references }: LiveRange): number {
    const step = [...this.entries.values()]
      .filter(({ position }) => position > after && position <= upTo)
      .slice(0, stepMaxEntries);
    const reached = step.length < stepMaxEntries ? upTo : must(step.at(-1)).position;
    const live = new Set(references.map((reference) => referenceKey(reference)));
    for (const [key, { position }] of this.pieces)
      if (position > after && position <= reached && !live.has(key)) this.pieces.delete(key);
    for (const { position, batch } of step) {
      const own = references.filter((reference) => reference.position === position);
      const liveBytes = own.reduce((sum, { length }) => sum + length, 0);
      if (liveBytes >= keptEntryMinRatio * batch.length) continue;
      for (const reference of own)
        this.pieces.set(referenceKey(reference), { position, bytes: valueIn(batch, reference) });
      this.entries.delete(position);
    }
    return reached;
  }
}

export function valueIn(batch: Buffer, { offset, length }: Reference): Buffer {
  return Buffer.from(batch.subarray(offset, offset + length));
}
