/** Trims the entries that the newest checkpoint covers, unless kept for a lagging member. */
import { must } from "../base/assert.ts";
import type { Raft } from "../raft/raft.ts";
import type { ReplicaId } from "../raft/vocabulary.ts";
import type { Wal } from "../wal/wal.ts";
import type { ConfigurationPoints } from "./configuration-points.ts";
import { encodeToken } from "./log-token.ts";
import type { CheckpointPoint } from "./raft-group.ts";
import type { Position } from "./shared-log.ts";

interface TrimmingParts {
  readonly wal: Wal;
  readonly group: number;
  readonly replica: ReplicaId;
}

export class Trimming {
  /** The newest checkpoint that is durable. */
  checkpoint: CheckpointPoint = { position: 0, token: Buffer.alloc(0) };
  readonly #parts: TrimmingParts;

  constructor(parts: TrimmingParts) {
    this.#parts = parts;
  }

  /** A checkpoint is durable that holds everything up to `position`: others may get it. */
  checkpointed(raft: Raft, position: Position, points: ConfigurationPoints): void {
    const term = raft.termAt(position);
    if (term === undefined) return;
    const { configuration, index: configurationIndex } = points.at(position);
    const point = { term, configuration, configurationIndex };
    this.checkpoint = { position, token: encodeToken({ ...point, replica: this.#parts.replica }) };
    if (position > 0) raft.snapshotAvailable({ ...point, index: position });
  }

  /** Stages the trim as far as it may go now. `keeps`: entries that a member lacks stay. */
  trim(raft: Raft, points: ConfigurationPoints, keeps: boolean): void {
    const { position } = this.checkpoint;
    const upTo = keeps ? Math.min(position, raft.trimLimit) : position;
    if (upTo <= raft.baseIndex) return;
    this.#parts.wal.stageTrim(this.#parts.group, upTo, must(raft.termAt(upTo)));
    raft.compact(upTo);
    points.dropBelow(upTo);
  }
}
