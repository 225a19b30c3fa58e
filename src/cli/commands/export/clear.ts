/** `truba clear`: makes a database empty enough for an import. */
import { shellWord } from "../../../base/shell-word.ts";
import { shown } from "../../../base/shown-value.ts";
import { limits } from "../../../base/limits.ts";
import { present } from "../../../base/present.ts";
import { defaultName } from "../../../machines/queues/operations/queue-admin.ts";
import { CommandFailure } from "../../command-failure.ts";
import type { NodeFlags } from "../../connection-flags.ts";
import { type NodeClient, withClient } from "../../library-client.ts";
import { cellText, print } from "../../output.ts";
import {
  documentsOf,
  queuesOf,
  recordKeysOf,
  runsOf,
  schedulesOf,
  sessionsOf,
} from "./listings.ts";

interface Held {
  readonly name: string;
  remove(): Promise<unknown>;
}

/** Throws CommandFailure. */
export function runClear(flags: NodeFlags & { readonly acceptDataLoss: boolean }): Promise<void> {
  const place = cellText(flags.address);
  return withClient(flags, async (client) => {
    const first = await heldData(client);
    if (first === undefined) return print(`${place} holds no data.\n`);
    if (!flags.acceptDataLoss)
      throw new CommandFailure(
        `${place} holds data, such as ${first}; nothing was deleted. If you are sure, ${clearAdvice(flags)}`,
      );
    const group: Held[] = [];
    const removeGroup = () => Promise.all(group.splice(0).map((each) => each.remove()));
    for await (const held of everything(client))
      if (group.push(held) === limits.listMaxCount) await removeGroup();
    await removeGroup();
    return print(`Deleted all data of ${place}.\n`);
  });
}

/** Names one item of the database. Session kinds and workflows are settings, and do not count. */
export async function heldData(client: NodeClient): Promise<string | undefined> {
  for await (const { name } of everything(client)) return cellText(name);
  return undefined;
}

/** The end of a sentence, and the command on a line of its own. The token is never printed. */
export function clearAdvice({ folder, address, tls, ca, cert, key, token }: NodeFlags): string {
  const given = present({ [folder ? "data" : "address"]: address, ca, cert, key });
  const words = Object.entries(given).map(
    ([name, value]) => `--${name} ${shellWord(String(value))}`,
  );
  const note = token === undefined ? "" : "\nSet TRUBA_TOKEN for it, or add --token again.";
  return `delete all its data with:\n  truba clear ${words.join(" ")}${tls ? " --tls" : ""} --accept-data-loss${note}`;
}

/** Those that create or use other items come first. */
async function* everything(client: NodeClient): AsyncGenerator<Held> {
  const { caller, command } = client;
  const { workflows } = await caller.call("workflow.definitions", {});
  const { kinds } = await caller.call("session.kinds", {});
  const targets = [
    { queue: defaultName },
    ...workflows.map(({ workflow }) => ({ workflow })),
    ...kinds.map(({ kind }) => ({ kind })),
  ];
  // The schedules of other queues go with them. The default queue may not exist yet.
  for (const target of targets)
    for await (const { schedule } of schedulesOf(caller, target)) {
      const remove = () => caller.call("schedule.delete", { schedule, ...target });
      yield { name: `the schedule ${shown(schedule)}`, remove };
    }
  for (const { workflow } of workflows)
    for await (const { id } of runsOf(caller, workflow)) {
      const remove = () => caller.call("workflow.remove", { workflow, id });
      yield { name: `a run of ${shown(workflow)}`, remove };
    }
  for await (const { session, kind } of sessionsOf(caller)) {
    const remove = () => caller.call("session.remove", { session });
    yield { name: `a session of ${shown(kind)}`, remove };
  }
  for await (const { queue } of queuesOf(caller))
    yield {
      name: `the queue ${shown(queue)}`,
      remove: () => caller.call("queue.delete", { queue }),
    };
  for await (const keys of recordKeysOf(client))
    for (const key of keys)
      yield { name: `the record ${shown(key.toString())}`, remove: () => command(["DEL", key]) };
  // No verb deletes a document, and a missing one reads as an empty object.
  for await (const document of documentsOf(caller))
    if ((await caller.call("doc.get", { document })).text !== "{}") {
      const remove = () => caller.call("doc.put", { document, value: "{}" });
      yield { name: `the document ${shown(document)}`, remove };
    }
}
