/** Chooses the replica that a recovery keeps of each partition, and describes what is lost. */
import { must } from "../../base/assert.ts";
import type { Roster } from "../../cluster/roster/roster.ts";
import { stateOfManifest } from "../../partition/manifest-state.ts";
import { type SlotRange, slotRange } from "../../slots/slots.ts";
import { RecoveryRefusal } from "./recovery-refusal.ts";
import type { SurvivingReplica, Survivor } from "./survivors.ts";

export interface RecoveredPartition {
  readonly partition: number;
  /** The path of the data directory or backup that the partition was taken from. */
  readonly source: string;
  /** Term and position of its last entry. */
  readonly term: number;
  readonly position: number;
  /** The log time of the last write, in ms since 1970, or 0 if there was none. */
  readonly timeMs: number;
  /** Whether damage has cost the writes after that time, if there were any. */
  readonly isCut: boolean;
}

export interface LostPartition {
  readonly partition: number;
  readonly slots: SlotRange;
  /** The names of the members that had a replica, as far as the survivors know. */
  readonly holders: readonly string[];
}

export interface Candidate extends SurvivingReplica {
  readonly survivor: Survivor;
  readonly found: RecoveredPartition;
  /** The number of its last operation. */
  readonly number: number;
}

/**
 * Picks the most up-to-date log by Raft's election rule (thesis §3.6.1): the higher last term wins,
 * then the longer log. A longer log with an earlier last term ends in entries that were
 * overwritten.
 */
export function bestReplica(
  survivors: readonly Survivor[],
  partition: number,
  warnings: string[],
): Candidate | undefined {
  const candidates: Candidate[] = [];
  let hasDamage = false;
  for (const survivor of survivors)
    for (const replica of must(survivor.partitions[partition])) {
      const { path: source } = survivor;
      hasDamage ||= typeof replica === "string" || replica.isCut === true;
      if (typeof replica === "string") {
        warnings.push(`partition ${partition} of ${source} was skipped: ${replica}`);
        continue;
      }
      const { term, position, number, timestamp } = stateOfManifest(
        replica.part.manifest,
        source,
        partition,
      );
      const found = { partition, source, term, position, timeMs: timestamp, isCut: false };
      candidates.push({ ...replica, survivor, number, found });
    }
  const best = candidates.toSorted(compareLogs)[0];
  if (best === undefined || !hasDamage) return best;
  const isWhole = candidates.some((each) => each.isCut === false && compareLogs(each, best) === 0);
  return { ...best, found: { ...best.found, isCut: !isWhole } };
}

function compareLogs({ found: a }: Candidate, { found: b }: Candidate): number {
  return b.term - a.term || b.position - a.position;
}

interface Choice {
  readonly survivors: readonly Survivor[];
  /** The best replica of each partition. */
  readonly replicas: readonly (Candidate | undefined)[];
  /** The partitions that may start empty. */
  readonly accepted: readonly number[];
  readonly roster: Roster | undefined;
}

/** Throws RecoveryRefusal unless exactly these partitions are accepted. */
export function lostPartitions(choice: Choice): LostPartition[] {
  const { replicas, accepted, roster } = choice;
  const ids = [...replicas.keys()].filter((id) => replicas[id] === undefined);
  mustBeLost(choice, ids);
  if (ids.some((id) => !accepted.includes(id))) throw lossError(choice, ids);
  return ids.map((id) => ({
    partition: id,
    slots: slotRange(id, replicas.length),
    holders: holdersOf(roster, id),
  }));
}

/** Throws TrubaError BADVALUE, so that a mistyped number cannot discard data. */
function mustBeLost({ accepted, replicas }: Choice, lostIds: readonly number[]): void {
  for (const id of accepted) {
    const source = replicas[id]?.found.source;
    if (id < replicas.length && source === undefined) continue;
    const reason =
      source === undefined
        ? `the last partition is ${replicas.length - 1}`
        : `${source} has an intact replica of it`;
    throw new RecoveryRefusal(
      "BADVALUE",
      `--empty-partitions lists ${id}, but ${reason}; list only the lost partitions`,
      { emptyPartitions: lostIds },
    );
  }
}

function lossError({ survivors, accepted, roster }: Choice, lostIds: number[]): RecoveryRefusal {
  const first = must(lostIds.find((id) => !accepted.includes(id)));
  const others = lostIds.filter((id) => id !== first);
  const reasons = survivors
    .flatMap(({ partitions }) => partitions[first])
    .filter((part) => typeof part === "string");
  if (roster?.placement !== undefined)
    reasons.push(`its replicas were on ${holdersOf(roster, first).join(", ")}`);
  if (others.length > 0)
    reasons.push(`other partitions without an intact replica: ${others.join(", ")}`);
  const sources =
    roster === undefined ? "a backup" : "another data directory or a backup of this cluster";
  const text = `partition ${first} has no intact replica: ${reasons.join("; ")}; use --with to add ${sources}, even an old one. If there is none, add --empty-partitions ${lostIds.join()} to give up that data and save the rest`;
  return new RecoveryRefusal("DATADAMAGED", text, { emptyPartitions: lostIds });
}

function holdersOf(roster: Roster | undefined, partition: number): string[] {
  const holders = (roster?.members ?? []).filter(({ replicas }) => replicas[partition] !== 0);
  return holders.map(({ name }) => name);
}
