/**
 * Trims the entries that the newest checkpoint covers, unless they are kept for a lagging member.
 */
import { must } from "../../base/assert.ts";
import type { Raft } from "../../raft/raft.ts";
import type { ReplicaId } from "../../raft/vocabulary.ts";
import type { Wal } from "../../wal/wal.ts";
import type { ConfigurationPoints } from "./configuration-points.ts";
import { encodeToken } from "./log-token.ts";
import type { CheckpointPoint } from "./raft-group.ts";
import type { Position } from "../shared-log.ts";

interface TrimmingParts {
  readonly wal: Wal;
  readonly group: number;
  readonly replica: ReplicaId;
}

export class LogTrimmer {
  /** The newest durable checkpoint. */
  checkpoint: CheckpointPoint = { position: 0, token: Buffer.alloc(0) };
  readonly #parts: TrimmingParts;

  constructor(parts: TrimmingParts) {
    this.#parts = parts;
  }

  /** Records a durable checkpoint at `position`, and lets the core offer it to other replicas. */
  checkpointed(raft: Raft, position: Position, points: ConfigurationPoints): void {
    const term = raft.termAt(position);
    if (term === undefined) return;
    const { configuration, index: configurationIndex } = points.at(position);
    const point = { term, configuration, configurationIndex };
    this.checkpoint = { position, token: encodeToken({ ...point, replica: this.#parts.replica }) };
    if (position > 0) raft.snapshotAvailable({ ...point, index: position });
  }

  /** Stages a trim up to the checkpoint. With `keeps`, entries that a member lacks are retained. */
  trim(raft: Raft, points: ConfigurationPoints, keeps: boolean): void {
    const { position } = this.checkpoint;
    const upTo = keeps ? Math.min(position, raft.trimLimit) : position;
    if (upTo <= raft.baseIndex) return;
    this.#parts.wal.stageTrim(this.#parts.group, upTo, must(raft.termAt(upTo)));
    raft.compact(upTo);
    points.dropBelow(upTo);
  }
}
