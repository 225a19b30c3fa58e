/** The settings of a queue, and the form that alters its policies. */
import { supports } from "../../src/base/feature-level.ts";
import { sizeText } from "../../src/base/size.ts";
import { useFeature, useStatus } from "../node-context.ts";
import { Action } from "../parts/action.tsx";
import {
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
import { DeleteQueue } from "./queue-actions.tsx";

type Stats = Answer<"queue.stats">;

export function QueueSettings({ stats }: { stats: Stats }) {
  const { queue, implementation, order, priorityMin, priorityMax } = stats;
  const fields = fieldsOf(stats, useStatus().level);
  const range = priorityMin === null ? undefined : `${priorityMin} to ${priorityMax}`;
  return (
    <div class="stack">
      <Facts
        facts={[
          ["Type", implementation === "fifo" ? "fifo" : `${implementation}, ${order} first`],
          ["Priorities", range],
          ["Created", <Time ms={stats.createdAtMs} />],
          ["Payloads", sizeText(stats.payloadBytes)],
          ...Object.values(fields).map(({ label, initial }) => [label, initial || "none"] as const),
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
  if (!useFeature("gainedPriorities") || (!isFifo && priorityMin === null)) return null;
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

const detailsOf = (value: number | string | null | undefined, hint: string, required = false) => ({
  initial: String(value ?? ""),
  hint,
  required,
});

function fieldsOf(stats: Stats, level: number | undefined): Fields {
  const { leaseMs, dedupMs, ratePeriodMs = 1_000, keepMs } = stats;
  return {
    leaseMs: durationField(
      "Lease",
      detailsOf(initialDuration(leaseMs), "How long a worker holds a task.", true),
    ),
    maxDeliveries: wholeNumberField(
      "Max deliveries",
      detailsOf(stats.maxDeliveries, "Deliveries before a task is dead; 0 for no limit.", true),
    ),
    ...(supports(level, "taskLosses") && {
      maxLosses: wholeNumberField(
        "Max losses",
        detailsOf(stats.maxLosses, "Lost workers that cost no delivery. If empty, each costs one."),
      ),
    }),
    ...(supports(level, "taskDeaths") && {
      keepDeadMs: durationField(
        "Max age of dead tasks",
        detailsOf(initialDuration(stats.keepDeadMs), "keepDead.for: older ones are deleted."),
      ),
      keepDeadCount: wholeNumberField(
        "Max dead tasks",
        detailsOf(stats.keepDeadCount, "keepDead.count: the oldest are deleted."),
      ),
      onDead: switchField(
        "Wait for onDead",
        stats.onDead === true,
        "Keeps dead tasks for the hook. A worker that has one turns this on.",
      ),
    }),
    deadLetter: wordField("Dead-letter queue", detailsOf(stats.deadLetter, "Dead tasks go there.")),
    keepMs: durationField(
      "Keep history",
      detailsOf(initialDuration(keepMs), "How long to keep results and events, such as 1h."),
    ),
    ...(supports(level, "keepValues") && {
      keepValues: switchField(
        "Keep done tasks",
        stats.keepValues === true,
        "With their payloads, as long as the history or else 1h.",
      ),
    }),
    ...(supports(level, "maxEvents") && {
      maxEvents: wholeNumberField(
        "Max events",
        detailsOf(stats.maxEvents, "The oldest are deleted, except those of kept done tasks."),
      ),
    }),
    maxSize: wholeNumberField(
      "Max tasks",
      detailsOf(stats.maxSize, "Further pushes are rejected."),
    ),
    maxPayloadBytes: sizeField(
      "Max payload",
      detailsOf(stats.maxPayloadBytes, "In bytes, or with a unit: 64KiB."),
    ),
    concurrency: wholeNumberField(
      "Concurrency",
      detailsOf(stats.concurrency, "Maximum leased tasks across all workers."),
    ),
    dedupMs: durationField(
      "Dedup window",
      detailsOf(initialDuration(dedupMs), "How long a dedup id is remembered.", true),
    ),
    rate: wholeNumberField("Rate limit", detailsOf(stats.rate, "Maximum deliveries per period.")),
    ratePeriodMs: durationField(
      "Rate period",
      detailsOf(initialDuration(ratePeriodMs), "For example 1m.", true),
    ),
  };
}
