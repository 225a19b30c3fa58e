/**
 * Lists what lacks a `{tag}` before a restore into more partitions, in bounded memory.
 *
 * A stored relation between two slots prevents the restore, even if both slots would land in one
 * partition: the new database would refuse to create it, and the result must not depend on a hash.
 * Atomic groups are in the program and not in the data, so their possible names are only listed.
 */
import { TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import { shellWord } from "../../base/shell-word.ts";
import { shown } from "../../base/shown-value.ts";
import type { InboxPush } from "../../log/database/inbox.ts";
import type { Tie } from "../../machines/row-slots.ts";
import type { MachineStack } from "../../machines/stack.ts";
import { runText } from "../../protocol/workflow-names.ts";
import { hasTag } from "../../slots/tags.ts";
import { ownGroupStartOf } from "../database/inbox-row.ts";
import { deadLetterNameFor } from "../requests/shared-slots.ts";

/** Each comes before the list of its ties. */
const remedies: Record<Tie["type"], string> = {
  deadLetter:
    "Queues whose dead-letter queue has another tag. Use the new name in the program too, for deadLetter and for its workers:",
  letters:
    "Queues with dead letters in a queue of another tag. Let a worker of that queue finish them, or run them again:",
  movedTask:
    "Tasks of runs that were moved to a queue of another tag. Let a worker finish them, or move them back:",
  run: "Unfinished runs whose id lacks their group as its tag. Begin the ids of new runs with {GROUP}. Let these finish, and retry or remove those that have failed:",
  start:
    "Starts in the inbox whose id lacks their group as its tag. Let these runs start and finish, or discard their rows:",
  schedule:
    "Schedules whose name lacks the group of their runs as its tag. Replace each with one of the new name:",
};

/** The first lines of a list, and the number of all. */
class Listing {
  count = 0;
  readonly #lines: string[] = [];
  readonly #maxCount: number;

  constructor(maxCount: number) {
    this.#maxCount = maxCount;
  }

  add(line: () => string): void {
    if (this.count++ < this.#maxCount) this.#lines.push(line());
  }

  get lines(): string[] {
    const more = this.count - this.#lines.length;
    return more === 0 ? this.#lines : [...this.#lines, `and ${more.toLocaleString("en-US")} more`];
  }
}

export class UntaggedNames {
  readonly #ties = new Map<string, Listing>();
  readonly #queues = new Listing(limits.splitShownMaxCount);
  readonly #records = new Listing(limits.splitShownRecordsCount);
  readonly #atomicWorkflows = new Set<string>();

  addInbox(rows: readonly InboxPush[]): void {
    for (const row of rows) {
      const start = ownGroupStartOf(row);
      if (start !== undefined) this.#addTie({ type: "start", ...start });
    }
  }

  addPartition(stack: MachineStack): void {
    stack.eachTie((tie) => this.#addTie(tie));
    for (const queue of [...stack.queues.namesByNumber().values()].toSorted())
      if (!hasTag(queue)) this.#queues.add(() => shown(queue));
    stack.records.eachKey((key) => {
      if (!hasTag(key.toString("latin1"))) this.#records.add(() => shown(key.toString()));
    });
    for (const workflow of stack.workflows.withAtomicCalls()) this.#atomicWorkflows.add(workflow);
  }

  get hasTies(): boolean {
    return this.#ties.size > 0;
  }

  /** What only the program's author can check. */
  notice(partitions: number): string {
    const workflows = new Listing(limits.splitShownMaxCount);
    for (const workflow of this.#atomicWorkflows) workflows.add(() => shown(workflow));
    const lists = [
      ["queues without a tag", this.#queues],
      ["records without a tag", this.#records],
      ["workflows whose unfinished runs have called ctx.atomic", workflows],
    ] as const;
    return [
      `With ${partitions} partitions, an atomic group, ctx.atomic, MULTI, MSET or move can fail with CROSSSLOT unless its names have a common {tag}. The data does not show which names your program uses together, so run its tests with partitions: ${partitions} first.`,
      ...lists.flatMap(([title, { count, lines }]) =>
        count === 0 ? [] : `  ${title}: ${lines.join(", ")}`,
      ),
    ].join("\n");
  }

  /** Throws TrubaError CROSSSLOT if there are ties. */
  mustHaveNoTies(partitions: number): void {
    if (!this.hasTies) return;
    const lists = Object.entries(remedies).flatMap(([type, remedy]) => {
      const lines = this.#ties.get(type)?.lines ?? [];
      return lines.length === 0 ? [] : [remedy, ...lines.map((line) => `  ${line}`)];
    });
    const lines = [
      `nothing was restored, because ${partitions} partitions would separate data that must stay together.`,
      ...lists,
      "Make these changes in the old database, with its --address or --data, and then restore a new backup. If that database is gone, first repeat this command without --partitions.",
    ];
    throw new TrubaError("CROSSSLOT", lines.join("\n"));
  }

  #addTie(tie: Tie): void {
    this.#ties
      .getOrInsertComputed(tie.type, () => new Listing(limits.splitShownMaxCount))
      .add(() => lineOf(tie));
  }
}

function lineOf(tie: Tie): string {
  switch (tie.type) {
    case "deadLetter": {
      const name = shellWord(deadLetterNameFor(tie.queue) ?? "none");
      return `truba queue alter ${shellWord(tie.queue)} --dead-letter ${name}  # now ${shown(tie.deadLetter)}`;
    }
    case "letters":
      return `truba queue revive ${shellWord(tie.queue)}  # from ${shown(tie.holder)}`;
    case "movedTask":
      return `task ${tie.task} in queue ${shown(tie.queue)}`;
    case "run":
    case "start":
      return `${runText(tie)}, in group ${shown(tie.group)}`;
    case "schedule":
      return `schedule ${shown(tie.schedule)} of workflow ${shown(tie.workflow)} becomes ${JSON.stringify(`{${tie.group}}${tie.schedule}`)}`;
    default:
      return tie satisfies never;
  }
}
