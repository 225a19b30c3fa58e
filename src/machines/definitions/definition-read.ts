/** Reads of declarations: `definition.contested` and `definition.differences`. */
import type { AnyRequest, ResponseOf, VerbOf } from "../../protocol/verbs/requests.ts";
import { checksumOf, keyOf } from "../schedules/schedule-row.ts";
import { scheduleName, targetOf } from "./declaration-operation.ts";
import type { Target } from "./declaration-rows.ts";
import { type DefinitionMachine, settingsOf, type Targets } from "./definitions.ts";

type ReadVerb = VerbOf<"definition", "read">;
type Differences = ResponseOf<"definition.differences">;

/** Throws TrubaError for a bad request. */
export function readDefinitions(
  asked: Extract<AnyRequest, { verb: ReadVerb }>,
  stack: Targets & { readonly definitions: DefinitionMachine },
  nowMs: number,
): ResponseOf<ReadVerb> {
  const { rows } = stack.definitions;
  if (asked.verb === "definition.contested") {
    const targets = rows.contestedAfter(nowMs - asked.request.withinMs);
    return { targets: targets.map(({ type, name }) => ({ [type]: name })) };
  }
  const target = targetOf(asked.request);
  const parts = rows.get(target)?.parts;
  if (parts === undefined) return { settings: [], schedules: [] };
  const actual: Readonly<Record<string, unknown>> = { ...actualSettings(target, stack) };
  const settings = Object.entries(settingsOf(parts))
    .filter(([name, value]) => name !== "results" && (actual[name] ?? null) !== value)
    .map(([setting, value]) => ({
      setting,
      declared: JSON.stringify(value),
      actual: JSON.stringify(actual[setting] ?? null),
    }));
  const schedules = (parts.schedules ?? []).flatMap(([name, checksum]) => {
    const found = stack.schedules.table.get(keyOf(scheduleName(target, name)));
    return found === undefined || checksumOf(found) === checksum ? [] : name;
  });
  return { settings, schedules };
}

/** Merges the responses of all partitions. Each may know a kind or workflow. */
export function mergeDefinitions(pages: readonly ResponseOf<ReadVerb>[]): ResponseOf<ReadVerb> {
  if (pages.every((page) => "targets" in page))
    return { targets: distinct(pages.flatMap((page) => page.targets)) };
  const all = pages as readonly Differences[];
  return {
    settings: distinct(all.flatMap((page) => page.settings)),
    schedules: all.flatMap((page) => page.schedules).sort(),
  };
}

function actualSettings({ type, name }: Target, stack: Targets): object | undefined {
  if (type === "queue") return stack.queues.rulesOf(name);
  return (type === "kind" ? stack.sessions : stack.workflows).settingsOf(name);
}

function distinct<Item>(items: readonly Item[]): Item[] {
  return [...new Map(items.map((item) => [JSON.stringify(item), item])).values()];
}
