/** The settings of a queue, and the form that alters its policies. */
import { sizeText } from "../../src/base/size.ts";
import { type Policy, policyRows } from "../../src/protocol/verbs/queue-policies.ts";
import { Action } from "../parts/action.tsx";
import {
  type Field,
  type Fields,
  choiceField,
  durationField,
  initialDuration,
  priorityField,
  sizeField,
  switchField,
  wholeNumberField,
  wordField,
} from "../parts/fields.ts";
import { Facts } from "../parts/layout.tsx";
import { Time } from "../parts/value.tsx";
import { type Answer, call } from "../verbs.ts";
import { DeclaredMark, useDifferences } from "./declared.tsx";
import { DeleteQueue } from "./queue-actions.tsx";

type Stats = Answer<"queue.stats">;

export function QueueSettings({ stats }: { stats: Stats }) {
  const { queue, implementation, order, priorityMin, priorityMax } = stats;
  const fields = fieldsOf(stats);
  const differences = useDifferences({ type: "queue", name: queue });
  const range = priorityMin === null ? undefined : `${priorityMin} to ${priorityMax}`;
  return (
    <div class="stack">
      <Facts
        facts={[
          ["Type", implementation === "fifo" ? "fifo" : `${implementation}, ${order} first`],
          ["Priorities", range],
          ["Created", <Time ms={stats.createdAtMs} />],
          ["Payloads", sizeText(stats.payloadBytes)],
          ...Object.entries(fields).map(([name, { label, initial }]) => {
            const mark = <DeclaredMark differences={differences} setting={name} />;
            return [
              label,
              <>
                {initial || "none"}
                {mark}
              </>,
            ] as const;
          }),
        ]}
      />
      <div class="actions">
        <Action
          ask={{
            title: `Settings of ${queue}`,
            text: "An empty field means none.",
            fields,
            submit: "Save",
          }}
          run={async (values) => {
            // Send only changed fields, to preserve other users' edits made since the form opened.
            const changes = Object.entries(fields).flatMap(([name, field]) => {
              const value = values[name];
              return value === field.read(field.initial ?? "") ? [] : [[name, value ?? null]];
            });
            if (changes.length === 0) return "Nothing was changed.";
            await call("queue.alter", { queue, ...(Object.fromEntries(changes) as object) });
            return `Saved the settings of ${queue}.`;
          }}
        >
          Edit the settings
        </Action>
        <AddPriorities stats={stats} />
        <DeleteQueue stats={stats} />
      </div>
    </div>
  );
}

function AddPriorities({ stats }: { stats: Stats }) {
  const { queue, implementation, priorityMin, priorityMax } = stats;
  const isFifo = implementation === "fifo";
  if (!isFifo && priorityMin === null) return null;
  const fields = {
    priorityMin: priorityField("Lowest priority", { initial: String(priorityMin ?? "") }),
    priorityMax: priorityField("Highest priority", { initial: String(priorityMax ?? "") }),
    ...(isFifo && {
      order: choiceField("Delivered first", ["lowest", "highest"], {
        hint: "The present tasks have priority 0.",
      }),
    }),
  };
  return (
    <Action
      ask={{
        title: `Add priorities to ${queue}`,
        text: "Leave both limits empty to allow any priority. The queue keeps its tasks. This cannot be undone.",
        fields,
        submit: "Add priorities",
      }}
      run={async (values) => {
        await call("queue.alter", { queue, implementation: "priority", ...values });
        return `Added priorities to ${queue}.`;
      }}
    >
      Add priorities
    </Action>
  );
}

function fieldsOf(stats: Stats): Fields {
  return Object.fromEntries(
    policyRows.map((policy) => [
      policy.name,
      fieldOf(policy, stats[policy.name] ?? policy.default),
    ]),
  );
}

function fieldOf({ field, form: { label, hint, isSize } }: Policy, value: unknown): Field<unknown> {
  const { type, nullable = false } = field.facts;
  if (type === "switch") return switchField(label, value === true, hint);
  const details = { hint, required: !nullable };
  const set = (value ?? undefined) as number | string | undefined;
  if (type === "duration")
    return durationField(label, {
      ...details,
      initial: initialDuration(set as number | undefined),
    });
  const parsed = type !== "count" ? wordField : isSize ? sizeField : wholeNumberField;
  return parsed(label, { ...details, initial: String(set ?? "") });
}
