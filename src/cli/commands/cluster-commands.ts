/** Declares `truba member` and `truba reload`. Their code loads on demand. */
import type { Command } from "@commander-js/extra-typings";
import { withNodeFlags } from "../address-flag.ts";

export function addClusterCommands(program: Command): void {
  const member = program.command("member").description("list and remove the members of a cluster");
  const list = member
    .command("list")
    .description("show all members; works without a majority")
    .option("--json", "print one line of JSON", false);
  withNodeFlags(list).action(async (options) => {
    const { runMemberList } = await import("./member-list.ts");
    await runMemberList(options);
  });

  const remove = member
    .command("remove")
    .description("remove a live or dead member for good, and wait until that is complete")
    .argument("<NAME>", "the member's name")
    .option("--force", "allow a removal that leaves fewer voters", false)
    .option("--timeout <SECONDS>", "stop waiting after this time; the removal goes on")
    .option("--json", "print one line of JSON, and the steps on standard error", false)
    .addHelpText(
      "after",
      "\nExit codes: 0 removed, 1 refused or timed out, 2 wrong usage, 130 interrupted",
    );
  withNodeFlags(remove).action(async (name, options) => {
    const { runMemberRemove } = await import("./member-remove.ts");
    await runMemberRemove(name, options);
  });

  const reload = program
    .command("reload")
    .description("make one node reread its tokens, certificates and handler secrets")
    .option("--json", "print one line of JSON", false);
  withNodeFlags(reload).action(async (options) => {
    const { runReload } = await import("./reload.ts");
    await runReload(options);
  });
}
