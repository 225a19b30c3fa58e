/** `truba upgrade finish`: raises the feature level of a running cluster, or of a directory. */
import { replyTo } from "./node-commands.ts";
import type { NodeFlags } from "../connection-flags.ts";

export async function runFinishUpgrade(
  flags: NodeFlags & { readonly without?: readonly string[] },
): Promise<void> {
  const level = await replyTo(["TRUBA.FINISHUPGRADE", ...(flags.without ?? [])], flags);
  process.stdout.write(
    `the upgrade is finished: the cluster is at feature level ${Number(level)}\n`,
  );
}
