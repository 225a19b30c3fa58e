/** Finds the item of each value on disk, under the names by which a user can reach it. */
import { must } from "../base/assert.ts";
import { escaped } from "../base/shown-value.ts";
import { workflowOfKind } from "../protocol/workflow-names.ts";
import type { State } from "../state/state.ts";
import type { Reference, ReferringTable } from "../values/reference.ts";
import { eachReferenceOfRow } from "../values/row-values.ts";
import { doneTaskReferences } from "./queues/rows/done-tasks.ts";
import { eventReferences } from "./queues/rows/event-rows.ts";
import { recordReferences, referringKeyOf } from "./records/records.ts";
import { signalReferences } from "./sessions/session-notes.ts";
import { sessionReferences } from "./sessions/session-records.ts";
import type { MachineStack } from "./stack.ts";
import { referringTables } from "./threshold.ts";
import { offloadedReferences } from "./workflows/finished/offloaded-rows.ts";
import { outputReferences } from "./workflows/output-rows.ts";

/** For example `task 17` in the group `queue "emails"`. Both are safe to print. */
export type ValueHolder = Readonly<Record<"group" | "item", string>>;

/** A done task or a result cannot be deleted on its own. */
export const purgeAdvice =
  'to delete the done tasks and results of a queue, run "truba queue purge QUEUE --state done"';

/** Whether {@link purgeAdvice} applies to the item of a holder. */
export function needsPurge(item: string): boolean {
  return /^(done|result of) task/.test(item);
}

const sessionTables = [sessionReferences, signalReferences, offloadedReferences, outputReferences];

type Row = Parameters<ReferringTable["itemOf"]>[0];

/** Not shortened, because a command needs the whole name. */
const quoted = (name: string): string => escaped(JSON.stringify(name));

/** `holder` may be called during the visit only. */
export function eachValueHolder(
  state: State,
  stack: MachineStack,
  visit: (reference: Reference, holder: () => ValueHolder) => void,
): void {
  const queues = stack.queues.namesByNumber();
  const outputOwners = stack.workflows.runsByOutputKey();
  const holderOf = (layout: ReferringTable, row: Row, index: number): ValueHolder => {
    if (sessionTables.includes(layout)) {
      const key = row.key.readDoubleLE();
      const number = layout === outputReferences ? must(outputOwners.get(key)) : key;
      const { kind, id } = stack.workflows.kindAndId(number) ?? stack.sessions.kindAndId(number);
      const workflow = workflowOfKind(kind);
      return workflow === undefined
        ? { group: `session kind ${quoted(kind)}`, item: `session ${quoted(id)}` }
        : { group: `workflow ${quoted(workflow)}`, item: `run ${quoted(id)}` };
    }
    if (layout === recordReferences)
      return { group: "records", item: `record ${quoted(referringKeyOf(row))}` };
    const item = layout.itemOf(row, index);
    const queue = queues.get((layout === eventReferences ? row.key : row.body).readDoubleLE());
    const group = queue === undefined ? "a deleted queue" : `queue ${quoted(queue)}`;
    if (layout === eventReferences) return { group, item: `result of ${item}` };
    return { group, item: layout === doneTaskReferences ? `done ${item}` : item };
  };
  for (const layout of referringTables) {
    const table = state.table(layout.id);
    table?.each((address) =>
      eachReferenceOfRow(table, layout, address, (reference, index) =>
        visit(reference, () => {
          const buffer = table.slab.buffer(address);
          const key = buffer.subarray(table.keyStart(address), table.bodyStart(address));
          const body = buffer.subarray(table.bodyStart(address), table.bodyEnd(address));
          return holderOf(layout, { key, body }, index);
        }),
      ),
    );
  }
}
