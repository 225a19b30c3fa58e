/**
 * Rebuilds the groups' state from accepted batches, and detects lost records even when every
 * remaining batch is intact.
 *
 * With `retire`, a damaged group is marked and only its votes are tracked, until a record removes
 * the damaged replica. Later records belong to a new replica.
 */
import { must } from "../base/assert.ts";
import type { ScannedRecord } from "./batch-reader.ts";
import { isDamageMark, kindName, kinds } from "./format.ts";
import { GroupLog } from "./group.ts";
import type { Found } from "./recovery-table.ts";

/** An inconsistency found in a group's records. */
export interface ReplayProblem {
  readonly found: Found;
  readonly group: number;
  readonly offset: number;
  readonly detail: string;
}

/** The location of a batch. */
export interface ReplayPlace {
  readonly segment: number;
  /**
   * Whether this is the oldest segment's first batch, whose restated records initialize the state.
   */
  readonly establish: boolean;
}

export class Replay {
  readonly groups = new Map<number, GroupLog>();
  /** The number of group records replayed so far. */
  records = 0;
  /** If set, the reason why even a group without any known record may have lost records. */
  lost: string | undefined;
  /** The segments that began while a group was damaged that is intact again. */
  readonly withoutMetadata = new Set<number>();
  readonly #retires: boolean;

  /** `onDamage` says whether a problem ends the replay or only marks its group as damaged. */
  constructor(onDamage: "refuse" | "retire" = "refuse") {
    this.#retires = onDamage === "retire";
  }

  group(id: number): GroupLog {
    let group = this.groups.get(id);
    if (group === undefined) {
      group = new GroupLog(id);
      group.damage = this.lost;
      this.groups.set(id, group);
    }
    return group;
  }

  /** Applies one batch. Returns at most one problem per group, or the one that ends the replay. */
  apply(place: ReplayPlace, records: readonly ScannedRecord[]): readonly ReplayProblem[] {
    const problems: ReplayProblem[] = [];
    for (const record of records) {
      if (record.kind === kinds.link || record.kind === kinds.pad) continue;
      this.records += 1;
      const group = this.group(record.group);
      if (group.damage !== undefined) {
        group.applyDamaged(record.kind, record.index, record.term, record.restated, record.body);
        continue;
      }
      const problem = this.#applyRecord(group, place, record);
      if (problem === undefined) continue;
      problems.push(problem);
      if (!this.#retires) break;
      group.damage = problem.detail;
      group.applyDamaged(record.kind, record.index, record.term, record.restated, record.body);
    }
    return problems;
  }

  /** Marks all groups as damaged, because records of unknown groups were lost. */
  loseAll(reason: string): void {
    this.lost ??= reason;
    for (const group of this.groups.values()) group.damage ??= reason;
  }

  #applyRecord(
    group: GroupLog,
    { segment, establish }: ReplayPlace,
    record: ScannedRecord,
  ): ReplayProblem | undefined {
    const { kind, index, term, offset } = record;
    const problem = (found: Found, detail: string): ReplayProblem => ({
      found,
      group: group.id,
      offset,
      detail,
    });
    if (record.damaged) {
      // Damage to a restated record is harmless if the original was already replayed.
      if (record.restated && !establish) return undefined;
      return problem("commit", `${describe(record)}, at offset ${offset}, is damaged`);
    }
    if (kind === kinds.entry) {
      if (index > group.lastIndex + 1 || index <= group.trimmedTo.index) {
        const detail = `group ${group.id} has entries up to index ${group.lastIndex} and is trimmed up to ${group.trimmedTo.index}, but the next entry has index ${index}, term ${term}`;
        return problem("entryGap", detail);
      }
      const least = group.leastTerm(index);
      if (term < least)
        return problem("contradiction", `${describe(record)}, follows an entry of term ${least}`);
      group.applyEntry(index, term, segment, offset);
      return undefined;
    }
    const body = must(record.body);
    if (record.restated) {
      if (establish) group.establish(kind, index, term, body);
      else if (isDamageMark(record)) this.withoutMetadata.add(segment);
      else if (!group.agrees(kind, index, term, body))
        return problem("contradiction", `${describe(record)}, contradicts earlier records`);
      return undefined;
    }
    if (kind === kinds.trim && index > group.lastIndex)
      return problem("contradiction", `${describe(record)}, is beyond the last entry`);
    const known = kind === kinds.trim ? group.termAt(index) : undefined;
    if (known !== undefined && known !== term)
      return problem("contradiction", `${describe(record)}, refers to an entry of term ${known}`);
    group.apply(kind, index, term, body);
    return undefined;
  }

  /** Called at the log's end. Finds groups that lack needed entries; with `retire`, marks them. */
  finish(offset: number): readonly ReplayProblem[] {
    const problems: ReplayProblem[] = [];
    for (const group of this.groups.values()) {
      const { first } = group.entries;
      if (group.damage !== undefined || first === group.firstIndex) continue;
      const detail = `group ${group.id} needs entries ${group.firstIndex} to ${group.lastIndex}, but those up to ${first - 1} are missing`;
      problems.push({ found: "entriesMissing", group: group.id, offset, detail });
      if (this.#retires) group.damage = detail;
    }
    return problems;
  }
}

/** Describes a record for use in messages. */
export function describe(record: {
  readonly kind: number;
  readonly group: number;
  readonly index: number;
  readonly term: number;
}): string {
  return `${kindName(record.kind)} of group ${record.group}, index ${record.index}, term ${record.term}`;
}
