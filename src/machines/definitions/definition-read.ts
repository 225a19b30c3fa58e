/** Reads of declarations: `definition.contested` and `definition.differences`. */
import { TrubaError } from "../../base/errors.ts";
import type { AnyRequest, ResponseOf, VerbOf } from "../../protocol/verbs/requests.ts";
import { checksumOf, keyOf } from "../schedules/schedule-row.ts";
import { scheduleName, targetOf } from "./declaration-operation.ts";
import type { Target } from "./declaration-rows.ts";
import { type DefinitionMachine, settingsOf, type Targets } from "./definitions.ts";

type ReadVerb = VerbOf<"definition", "read">;
type DefinitionRead = Extract<AnyRequest, { verb: ReadVerb }>;

/** The response of one partition, which may lack the target. */
export type DefinitionPage = ResponseOf<ReadVerb> | { readonly isMissing: true };

const missingCodes = { queue: "NOQUEUE", kind: "NOKIND", workflow: "NOWORKFLOW" } as const;

/** Throws TrubaError for a bad request. */
export function readDefinitions(
  asked: DefinitionRead,
  stack: Targets & { readonly definitions: DefinitionMachine },
  nowMs: number,
): DefinitionPage {
  const { rows } = stack.definitions;
  if (asked.verb === "definition.contested") {
    const targets = rows.contestedAfter(nowMs - asked.request.withinMs);
    return { targets: targets.map(({ type, name }) => ({ [type]: name })) };
  }
  const target = targetOf(asked.request);
  const stored = actualSettings(target, stack);
  if (stored === undefined) return { isMissing: true };
  const actual: Readonly<Record<string, unknown>> = { ...stored };
  const { parts = {} } = rows.get(target) ?? {};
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

/** Merges the responses of all partitions. Throws TrubaError if none has the target. */
export function mergeDefinitions(
  asked: DefinitionRead,
  pages: readonly DefinitionPage[],
): ResponseOf<ReadVerb> {
  if (asked.verb === "definition.contested")
    return { targets: distinct(pages.flatMap((page) => ("targets" in page ? page.targets : []))) };
  const all = pages.filter((page) => "settings" in page);
  const { type, name } = targetOf(asked.request);
  if (all.length === 0) throw new TrubaError(missingCodes[type], `there is no ${type} "${name}"`);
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
