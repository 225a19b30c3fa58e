/** The flags and help of `truba doc`. The commands are in doc-commands.ts, loaded on demand. */
import { type Command, InvalidArgumentError } from "@commander-js/extra-typings";
import { withNodeFlags } from "../address-flag.ts";

const exitCodes =
  "\nExit codes: 0 done, 1 refused by the node, 2 wrong usage, 3 no node answered or it did not want us";

const commands = () => import("./doc-commands.ts");

/** Adds the commands to the program. */
export function addDocCommands(program: Command): void {
  const doc = program.command("doc").description("read, change and follow documents");
  const command = (name: string, description: string) =>
    withNodeFlags(doc.command(name).description(description).addHelpText("after", exitCodes));
  const ofDocument = (name: string, description: string) =>
    command(name, description).argument("<NAME>", "the document");

  ofDocument("get", "print a document, as JSON")
    .option(
      "--at <MOMENT>",
      "behind so many transactions, or at a time: 2026-01-31T12:00:00Z, or ms since 1970",
    )
    .option("--json", "print one line of JSON, with hash and counts", false)
    .action(async (name, flags) => (await commands()).runGet(name, flags));
  command("list", "print the names of documents")
    .option("--json", "print one line of JSON", false)
    .action(async (flags) => (await commands()).runList(flags));
  ofDocument("history", "print transactions and what became of them")
    .option("--from <PLACE>", "first place, from 1; negative: so many from the end", whole, -20)
    .option("--count <N>", "at most so many", whole, 100)
    .option("--source <NODE>", "only those of this node")
    .option("--rejected", "only those that were rejected", false)
    .option("--json", "print one JSON object per line", false)
    .action(async (name, flags) => (await commands()).runHistory(name, flags));
  ofDocument("conflicts", "print what was overwritten or shifted")
    .option("--count <N>", "among so many last transactions", whole, 1_000)
    .option("--json", "print one JSON object per line", false)
    .action(async (name, flags) => (await commands()).runConflicts(name, flags));
  ofDocument("status", "how a document and its members stand")
    .option("--json", "print one line of JSON", false)
    .action(async (name, flags) => (await commands()).runDocStatus(name, flags));
  const changes = [
    ["patch", "[PATCH]", "apply a JSON Patch, all of it or nothing"],
    ["put", "[VALUE]", "make the document this value"],
  ] as const;
  for (const [kind, argument, description] of changes)
    ofDocument(kind, description)
      .argument(argument, "JSON; without it, of --file or standard input")
      .option("-f, --file <FILE>", "read the JSON from a file; - is standard input")
      .option("--if-hash <HASH>", "only if the document has this hash; * or none, too")
      .option("--final", "wait until the verdict can change no more", false)
      .option("--dry-run", "print the document as it would be; make nothing", false)
      .option("--json", "print one line of JSON", false)
      .action(async (name, text, flags) =>
        (await commands()).runChange(kind, { name, text }, flags),
      );
  ofDocument("evict", "give up a member that is gone for good")
    .argument("<SOURCE>", "name of the member")
    .option("--json", "print one line of JSON", false)
    .action(async (name, source, flags) => (await commands()).runEvict(name, source, flags));
  ofDocument("watch", "print each change as it comes, until Ctrl-C")
    .option("--json", "print one JSON object per line", false)
    .action(async (name, flags) => (await commands()).runWatch(name, flags));
}

function whole(text: string): number {
  if (/^-?\d{1,15}$/.test(text)) return Number(text);
  throw new InvalidArgumentError("It must be a whole number.");
}
