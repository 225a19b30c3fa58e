/** `truba where KEY`: the nodes of a key, the leader first. */
import { responseIn } from "../client/resp-responses.ts";
import type { KeyPlace } from "../protocol/heartbeat.ts";
import type { RespReply } from "../protocol/resp-reply.ts";
import { askNode, type NodeFlags } from "./ask-node.ts";
import { cellText, jsonLine } from "./output.ts";

export async function runWhere(
  key: string,
  options: NodeFlags & { readonly json: boolean },
): Promise<void> {
  const reply = await askNode(["TRUBA.WHERE", key], options);
  process.stdout.write(options.json ? jsonLine(responseIn(reply)) : `${placeText(reply)}\n`);
}

/** The answer of TRUBA.WHERE, with a line for each node. */
export function placeText(reply: RespReply): string {
  const { slot, partition, nodes } = responseIn(reply) as KeyPlace;
  const lines = nodes.map(({ address, name, role }) =>
    cellText(`${address || "-"} (${name}, ${role})`),
  );
  return [`Slot ${slot} of partition ${partition} is on:`, ...lines].join("\n");
}
