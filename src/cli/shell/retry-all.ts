/** `truba workflow retry --state`: retries many runs, and goes on after one is refused. */
import { must } from "../../base/assert.ts";
import { responseIn } from "../../client/resp/resp-responses.ts";
import type { ResponseOf } from "../../protocol/requests.ts";
import { CommandFailure, noConnectionExitCode } from "../command-failure.ts";
import { counted, jsonLine, print } from "../output.ts";
import type { CommandSender } from "../repl/command-sender.ts";
import { VerbRequests } from "./requests.ts";
import { type ShellVerb, shellVerbs } from "./shell-verbs.ts";
import type { Values } from "./values.ts";

/** Sets exit code 1 if a run is refused. Throws CommandFailure if the connection is lost. */
export async function retryAll(
  sender: CommandSender,
  verb: ShellVerb,
  values: Values,
  isJson: boolean,
): Promise<void> {
  const list = must(shellVerbs.find(({ name }) => name === "workflow.list"));
  // The list is complete before the first retry, so a run that fails again is retried only once.
  const { reply } = await new VerbRequests(sender, list, values).answer(true);
  const { runs } = responseIn(reply) as ResponseOf<"workflow.list">;
  const retried: string[] = [];
  const refused: string[] = [];
  try {
    for (const { id } of runs)
      await new VerbRequests(sender, verb, { ...values, state: undefined, id }).answer(false).then(
        () => retried.push(id),
        (error: unknown) => {
          if (!(error instanceof CommandFailure) || error.exitCode === noConnectionExitCode)
            throw error;
          refused.push(id);
          process.exitCode = 1;
          process.stderr.write(`truba: ${error.message}\n`);
        },
      );
  } finally {
    const summary = `Retried ${retried.length} of ${counted(runs.length, `${String(values["state"])} run`)}.\n`;
    await print(isJson ? jsonLine({ retried, refused }) : summary);
  }
}
