/** Formats the dry run of a retry for people. */
import {
  type DryRun,
  type NamedRun,
  effectSections,
  isSameRun,
  withShortMaps,
} from "../../protocol/retry-preview.ts";
import { runText } from "../../protocol/workflow-names.ts";
import { cellText, counted } from "../output.ts";

/** In a preview, a long list of kept calls would push the dangerous ones off the screen. */
const keptShownCount = 5;

/** Lists the calls by effect. Those of other runs than `run` name theirs. */
export function dryRunText(dryRun: DryRun, run: NamedRun | undefined, isPreview = false): string {
  const lines = effectSections(dryRun).flatMap(({ text, isDangerous, isKept, calls }) => {
    const { listed, rests } = withShortMaps(calls);
    const shown = isPreview && isKept ? listed.slice(0, keptShownCount) : listed;
    const restCount = listed.length - shown.length;
    return [
      `${isDangerous ? "WARNING: " : ""}${text} (${counted(calls.length, "call")}):`,
      ...shown.map(
        (call) =>
          `  ${call.type} ${call.name}${run && isSameRun(call, run) ? "" : `, in ${runText(call)}`}`,
      ),
      ...(restCount > 0 ? [`  and ${cellText(restCount)} more; workflow dryrun lists them`] : []),
      ...rests.map(
        ([map, count]) =>
          `  and ${cellText(count)} more in map ${map}; truba workflow dryrun --json lists them`,
      ),
    ];
  });
  if (dryRun.warning !== undefined) lines.unshift(`WARNING: ${dryRun.warning}`);
  if (dryRun.omitted > 0)
    lines.push(
      `WARNING: The list is too long, and leaves out ${counted(dryRun.omitted, "more call")}.`,
    );
  return lines.map(cellText).join("\n") || "No recorded call will run again.";
}
