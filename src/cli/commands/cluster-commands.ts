/** Declares `truba member` and `truba reload`. Their code loads on demand. */
import type { Command } from "@commander-js/extra-typings";
import { withNodeFlags } from "../address-flag.ts";

export function addClusterCommands(program: Command): void {
  const member = program.command("member").description("list and remove the members of a cluster");
  const list = member
    .command("list")
    .description("list all members; works even without a majority")
    .option("--json", "print one line of JSON", false);
  withNodeFlags(list).action(async (options) => {
    const { runMemberList } = await import("./member-list.ts");
    await runMemberList(options);
  });

  const remove = member
    .command("remove")
    .description("permanently remove a running or dead member, and wait for completion")
    .argument("<NAME>", "name of the member")
    .option("--force", "allow a removal that leaves fewer voters", false)
    .option("--timeout <SECONDS>", "stop waiting after this time; the removal continues")
    .option("--json", "print one line of JSON; progress goes to standard error", false)
    .addHelpText(
      "after",
      "\nExit codes: 0 removed, 1 rejected or timed out, 2 usage error, 3 no connection, 130 interrupted",
    );
  withNodeFlags(remove).action(async (name, options) => {
    const { runMemberRemove } = await import("./member-remove.ts");
    await runMemberRemove(name, options);
  });

  const reload = program
    .command("reload")
    .description("reload the tokens, certificates and handler secrets of one node")
    .option("--json", "print one line of JSON", false);
  withNodeFlags(reload).action(async (options) => {
    const { runReload } = await import("./reload.ts");
    await runReload(options);
  });
}
