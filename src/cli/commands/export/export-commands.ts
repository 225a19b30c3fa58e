/** The definitions of `truba export`, `import` and `clear`. Their code loads on demand. */
import type { Command } from "@commander-js/extra-typings";
import { withClusterFlags } from "../../address-flag.ts";
import { examplesText } from "../../examples-text.ts";
import { folderOption, withFolderFlag } from "../../folder-flag.ts";

const exportNote = `
Each line is a JSON object whose type is queue, task, schedule, record, document, kind, session,
workflow or run. The first and the last line have the type export.
The export of a database that is in use is not a snapshot; "truba backup" is.`;

const importNote = `
The whole file is checked first. Stop the target's workers before you import.
An import skips workflow runs. It restores no times, attempts, failures, versions or history of
documents, and tasks and sessions get new ids. "truba restore" keeps all of these.`;

export function addExportCommands(program: Command): void {
  const exporting = program
    .command("export")
    .description("write all data as JSON Lines")
    .argument("[FILE]", "output file, or - for standard output", "-")
    .option("--only <LIST...>", "only these types or names: queues,tasks or emails")
    .addHelpText("after", exportNote)
    .addHelpText(
      "after",
      examplesText(["export shop.jsonl --data ./data", "export --only emails"]),
    );
  withClusterFlags(withFolderFlag(exporting)).action(async (file, options) => {
    const { runExport } = await import("./export.ts");
    await runExport(file, options);
  });

  const importing = program
    .command("import")
    .description("read an export into an empty database")
    .argument("<FILE>", "JSON Lines of truba export, or - for standard input")
    .addOption(folderOption("--data", "data directory, which may be new, instead of an address"))
    .addHelpText("after", importNote);
  withClusterFlags(importing).action(async (file, options) => {
    const { runImport } = await import("./import.ts");
    await runImport(file, options);
  });

  const clear = program
    .command("clear")
    .description("delete all queues, schedules, records, sessions and runs; empty all documents")
    .option("--accept-data-loss", "delete the data instead of only naming it", false);
  withClusterFlags(withFolderFlag(clear)).action(async (options) => {
    const { runClear } = await import("./clear.ts");
    await runClear(options);
  });
}
