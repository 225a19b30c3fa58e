/**
 * Logs the start and the end of each move. A large cluster makes hundreds, so a move is logged only
 * by its source, its target, and the leader of partition 0, which plans it.
 */
import type { Logger } from "../../base/logger.ts";
import { PartitionSentences } from "../roster/list-text.ts";
import { type PlaceParts, replicasOf } from "./places.ts";
import {
  type Member,
  type PartitionReplica,
  type Roster,
  labelOf,
  memberOf,
} from "../roster/roster.ts";

interface Move extends PartitionReplica {
  /** Absent if the partition gains a replica. */
  readonly source: string | undefined;
  readonly target: Member;
}

export class MoveLog {
  readonly #logger: Logger;
  readonly #parts: PlaceParts;
  readonly #moves = new Set<Move>();
  #starts = new PartitionSentences();
  #ends = new PartitionSentences();

  constructor(logger: Logger, parts: PlaceParts) {
    this.#logger = logger;
    this.#parts = parts;
  }

  /** Each new replica id in the roster starts a move. */
  noteRoster(before: Roster, roster: Roster): void {
    const { local, directory } = this.#parts;
    // Without forwarding, a member gets all partitions by joining, and none moves.
    if (!directory.forwards) return;
    this.#noteEnds();
    for (const target of roster.members) {
      const earlier = memberOf(before, target.node)?.replicas;
      for (const [partition, replica] of target.replicas.entries()) {
        if (replica === 0 || replica === earlier?.[partition]) continue;
        const source = local
          .holdersOf(partition)
          .find(({ node }) => directory.isDeparting(node, partition));
        if (![source?.node, target.node, directory.leaderOf(0)].includes(local.facts.node))
          continue;
        const move = { partition, replica, target, source: source && labelOf(roster, source) };
        this.#moves.add(move);
        this.#note("started", move);
      }
    }
  }

  log(): void {
    this.#noteEnds();
    for (const text of [...this.#starts.texts, ...this.#ends.texts]) this.#logger.info({}, text);
    this.#starts = new PartitionSentences();
    this.#ends = new PartitionSentences();
  }

  #noteEnds(): void {
    for (const move of this.#moves) {
      const end = this.#endOf(move);
      if (end === undefined) continue;
      this.#moves.delete(move);
      this.#note(end, move);
    }
  }

  #endOf({ partition, replica, target }: Move): "finished" | "cancelled" | undefined {
    if (this.#parts.local.replicaOf(target.node, partition) !== replica) return "cancelled";
    const replicas = replicasOf(this.#parts, partition);
    const own = replicas.find(({ node }) => node === target.node);
    const hasArrived = own?.role !== "learner" || replicas.every(({ move }) => move === undefined);
    return hasArrived ? "finished" : undefined;
  }

  #note(event: string, { partition, source, target }: Move): void {
    (event === "started" ? this.#starts : this.#ends).add(partition, (which) =>
      source === undefined
        ? `${event} copying ${which} to ${target.name}`
        : `${event} moving ${which} from ${source} to ${target.name}`,
    );
  }
}
