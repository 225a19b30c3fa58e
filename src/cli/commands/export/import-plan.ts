/** What the check of a whole file finds: the items that others need, and what is left out. */
import { shown } from "../../../base/shown-value.ts";
import { priorityProblem } from "../../../machines/queues/rows/queue-rules.ts";
import type { Int64 } from "../../../protocol/verbs/requests.ts";
import { LineCounts, badLine } from "./export-format.ts";
import type { Item } from "./import-items.ts";

type ItemOf<Type> = Extract<Item, { type: Type }>;

export class ImportPlan {
  readonly queues = new Map<string, ItemOf<"queue">>();
  readonly kinds = new Map<string, ItemOf<"kind">>();
  readonly workflows = new Map<string, ItemOf<"workflow">>();
  readonly schedules: ItemOf<"schedule">[] = [];
  readonly counts = new LineCounts();
  readonly skipped = { run: 0, damaged: 0, expired: 0 };
  /** The numbers of the last lines with a dead or done task, and with a dead letter. */
  readonly lastLines = { ended: 0, letter: 0 };
  /** The number of the first line of an export whose last line has not come yet. */
  #beginLine: number | undefined;

  /** Throws TrubaError BADVALUE if the item does not fit the earlier ones. */
  add(item: Item, number: number): void {
    if (item.type === "skipped") {
      this.skipped[item.reason]++;
      return;
    }
    if (item.type === "export") {
      if (!item.isEnd) this.checkEnded();
      this.#beginLine = item.isEnd ? undefined : number;
      return;
    }
    this.counts.add(item.type);
    if (item.type === "queue") define(this.queues, item.create.queue, item);
    if (item.type === "kind") define(this.kinds, item.create.kind, item);
    if (item.type === "workflow") define(this.workflows, item.define.workflow, item);
    if (item.type === "session") defined(this.kinds, "kind", item.open.kind);
    if (item.type === "schedule") {
      const { queue, kind, workflow, priority } = item.create;
      if (queue !== undefined) this.#checkPriority(queue, priority);
      if (kind !== undefined) defined(this.kinds, "kind", kind);
      if (workflow !== undefined) defined(this.workflows, "workflow", workflow);
      this.schedules.push(item);
    }
    if (item.type === "task") {
      this.#checkPriority(item.push.queue, item.push.priority);
      if (item.end !== undefined) this.lastLines.ended = number;
      if (item.inDeadLetter) this.lastLines.letter = number;
    }
  }

  /** Throws TrubaError BADVALUE if an export is cut short. A file written by hand has no marks. */
  checkEnded(): void {
    const line = this.#beginLine;
    if (line === undefined) return;
    const text = `the export that begins in line ${line} has no last line, so it was cut short; export again, or delete line ${line} to import only this part`;
    throw badLine(text);
  }

  #checkPriority(queue: string, priority: Int64 = 0): void {
    const problem = priorityProblem(defined(this.queues, "queue", queue).rules, priority);
    if (problem === undefined) return;
    throw badLine(`priority ${priority} does not fit queue "${queue}": ${problem}`);
  }
}

function define<Value extends Item>(items: Map<string, Value>, name: string, item: Value): void {
  if (items.has(name)) throw badLine(`an earlier line has the ${item.type} ${shown(name)} too`);
  items.set(name, item);
}

function defined<Value>(items: Map<string, Value>, type: string, name: string): Value {
  const item = items.get(name);
  if (item !== undefined) return item;
  const text = `no earlier line has the ${type} ${shown(name)}; export it too, or add the line ${JSON.stringify({ type, [type]: name })}`;
  throw badLine(text);
}
