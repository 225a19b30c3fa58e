/** The flags and help of `truba doc`. The commands are in doc-commands.ts, loaded on demand. */
import { type Command, InvalidArgumentError } from "@commander-js/extra-typings";
import { withNodeFlags } from "../address-flag.ts";
import { withFolderFlag } from "../folder-flag.ts";

const exitCodes =
  "\nExit codes: 0 success, 1 rejected by the node, 2 usage error, 3 no connection or access denied";

const commands = () => import("./doc-commands.ts");

export function addDocCommands(program: Command): void {
  const doc = program.command("doc").description("read, change and watch documents");
  const command = (name: string, description: string) =>
    withNodeFlags(
      withFolderFlag(doc.command(name).description(description).addHelpText("after", exitCodes)),
    );
  const ofDocument = (name: string, description: string) =>
    command(name, description).argument("<NAME>", "name of the document");

  ofDocument("get", "print a document as JSON")
    .option(
      "--at <MOMENT>",
      "past state to print: a number of transactions, or a time (2026-01-31T12:00:00Z or ms since 1970)",
    )
    .option("--json", "print one line of JSON that includes the hash and counts", false)
    .action(async (name, flags) => (await commands()).runGet(name, flags));
  command("list", "list the names of all documents")
    .option("--json", "print one line of JSON", false)
    .action(async (flags) => (await commands()).runList(flags));
  ofDocument("history", "list a document's transactions and their verdicts")
    .option(
      "--from <POSITION>",
      "first position, starting at 1; negative values count from the end",
      parseInteger,
      -20,
    )
    .option("--count <N>", "maximum number of transactions", parseInteger, 100)
    .option("--source <NODE>", "show only transactions written by this node")
    .option("--rejected", "show only rejected transactions", false)
    .option("--json", "print one JSON object per line", false)
    .action(async (name, flags) => (await commands()).runHistory(name, flags));
  ofDocument("conflicts", "list changes that concurrent transactions overwrote or shifted")
    .option("--count <N>", "number of recent transactions to examine", parseInteger, 1_000)
    .option("--json", "print one JSON object per line", false)
    .action(async (name, flags) => (await commands()).runConflicts(name, flags));
  ofDocument("status", "show the status of a document and its members")
    .option("--json", "print one line of JSON", false)
    .action(async (name, flags) => (await commands()).runDocStatus(name, flags));
  const changes = [
    ["patch", "[PATCH]", "apply a JSON Patch atomically"],
    ["put", "[VALUE]", "replace the document with a new value"],
  ] as const;
  for (const [kind, argument, description] of changes)
    ofDocument(kind, description)
      .argument(argument, "JSON text (default: read from --file or standard input)")
      .option("-f, --file <FILE>", "read the JSON from a file, or - for standard input")
      .option(
        "--if-hash <HASH>",
        "required hash of the document; * if it must exist, none if it must not",
      )
      .option("--final", "wait until the verdict is final", false)
      .option("--dry-run", "print the resulting document without changing it", false)
      .option("--json", "print one line of JSON", false)
      .action(async (name, text, flags) =>
        (await commands()).runChange(kind, { name, text }, flags),
      );
  ofDocument("evict", "evict a member that is permanently lost")
    .argument("<SOURCE>", "name of the member")
    .option("--json", "print one line of JSON", false)
    .action(async (name, source, flags) => (await commands()).runEvict(name, source, flags));
  ofDocument("watch", "print each change as it happens, until Ctrl-C")
    .option("--json", "print one JSON object per line", false)
    .action(async (name, flags) => (await commands()).runWatch(name, flags));
}

function parseInteger(text: string): number {
  if (/^-?\d{1,15}$/.test(text)) return Number(text);
  throw new InvalidArgumentError("It must be a whole number.");
}
