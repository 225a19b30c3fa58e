/** Marks the settings and schedules that differ from what the application's code has declared. */
import { durationText } from "../../src/base/time/duration.ts";
import type { ScheduleInfo } from "../../src/protocol/results/schedule-results.ts";
import { policyRows } from "../../src/protocol/verbs/queue-policies.ts";
import { targetOf } from "../address.ts";
import { Badge, Notice } from "../parts/layout.tsx";
import { usePolled } from "../polling.ts";
import { type Answer, call } from "../verbs.ts";

type Differences = Answer<"definition.differences">;

const lasting = "That lasts until the code declares something else, or resets it.";

interface Target {
  readonly type: string;
  readonly name: string;
}

/** There are none while they are loading, or during an upgrade. */
export function useDifferences({ type, name }: Target): Differences {
  const request = { [type]: name };
  const polled = usePolled((signal) => call("definition.differences", request, signal), [request]);
  return polled.value ?? { settings: [], schedules: [] };
}

export function ChangedSettings(target: Target) {
  const { settings, schedules } = useDifferences(target);
  const changes = [
    ...settings.map(
      ({ setting, declared, actual }) =>
        `${labelOf(target, setting)} is ${valueText(setting, actual)} instead of ${valueText(setting, declared)}`,
    ),
    ...schedules.map((name) => `the schedule ${name} has been edited`),
  ];
  if (changes.length === 0) return null;
  return (
    <Notice mild>
      Differs from the code: {changes.join("; ")}. {lasting}
    </Notice>
  );
}

export function DeclaredMark(props: { differences: Differences; setting: string }) {
  const found = props.differences.settings.find(({ setting }) => setting === props.setting);
  if (found === undefined) return null;
  return (
    <>
      {" "}
      <Badge tone="mild">declared: {valueText(found.setting, found.declared)}</Badge>
    </>
  );
}

export function EditedSchedule({ info }: { info: ScheduleInfo }) {
  const [type, name] = targetOf(info);
  if (!useDifferences({ type, name }).schedules.includes(info.schedule)) return null;
  return <Notice mild>Differs from the code: this schedule has been edited. {lasting}</Notice>;
}

function labelOf({ type }: Target, setting: string): string {
  const policy = type === "queue" ? policyRows.find(({ name }) => name === setting) : undefined;
  return policy?.form.label ?? setting.replace(/Ms$/, "");
}

function valueText(setting: string, json: string): string {
  const value = JSON.parse(json) as number | string | boolean | null;
  if (typeof value === "boolean") return value ? "yes" : "no";
  if (typeof value === "number" && setting.endsWith("Ms")) return durationText(value);
  return String(value ?? "none");
}
