/** `truba reload`: asks one node to reread its files, and prints what has changed. */
import { responseIn } from "../../client/resp/resp-responses.ts";
import type { ReloadReport } from "../../protocol/reload-report.ts";
import { replyTo } from "./node-commands.ts";
import { cellText, jsonLine } from "../output.ts";
import type { NodeFlags } from "../connection-flags.ts";

export async function runReload(flags: NodeFlags): Promise<void> {
  const report = responseIn(await replyTo(["TRUBA.RELOAD"], flags)) as ReloadReport;
  process.stdout.write(flags.json ? jsonLine(report) : reportText(report));
}

const indented = (texts: readonly string[]): string[] => texts.map((text) => `  ${text}`);

function reportText({ node, changed, needsRestart }: ReloadReport): string {
  const lines = [
    `${node} has reloaded${changed.length === 0 ? "; no token, certificate or secret has changed" : ":"}`,
    ...indented(changed),
    ...(needsRestart.length === 0 ? [] : ["These changed settings require a restart:"]),
    ...indented(needsRestart),
  ];
  return lines.map((line) => `${cellText(line)}\n`).join("");
}
