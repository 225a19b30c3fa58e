/** `truba where` and `truba set`, and helpers for sending a single command to a running node. */
import { shown } from "../../base/shown-value.ts";
import { itemsIn, responseIn } from "../../client/resp/resp-responses.ts";
import type { Heartbeat, KeyPlace, ListedNode } from "../../protocol/heartbeat.ts";
import { saysUnknownCommand } from "../../protocol/matched-texts.ts";
import { RespError, type RespReply } from "../../protocol/resp/resp-reply.ts";
import { capacityAdvice } from "../../server/status/placement-status.ts";
import { factorWarning } from "../../server/status/voter-warnings.ts";
import { badUsage, CommandFailure } from "../command-failure.ts";
import { cellText, jsonLine } from "../output.ts";
import { accessErrorHint } from "../connection-options.ts";
import type { NodeFlags } from "../connection-flags.ts";
import { askNode } from "../node-link.ts";
import { partitionsCommand, partitionsCountIn } from "../partitions-count.ts";

/** Sends a command and returns its RESP3 reply. Throws CommandFailure for an error or no reply. */
export async function replyTo(command: readonly string[], flags: NodeFlags): Promise<RespReply> {
  const [reply = null] = await askNode(flags, [command]);
  if (reply instanceof RespError) throw failureOf(reply, flags);
  return reply;
}

/** Converts an error reply into a CommandFailure that includes a hint. */
export function failureOf(
  { code, text }: RespError,
  { address }: Pick<NodeFlags, "address">,
): CommandFailure {
  if (!saysUnknownCommand(text)) return new CommandFailure(text + accessErrorHint(code));
  return new CommandFailure(
    `the node at ${address} does not support this command; upgrade it first`,
  );
}

export async function runWhere(key: string, options: NodeFlags): Promise<void> {
  const reply = await replyTo(["TRUBA.WHERE", key], options);
  process.stdout.write(options.json ? jsonLine(responseIn(reply)) : `${placeText(reply)}\n`);
}

/** Formats the reply to TRUBA.WHERE, with one line for each node. */
export function placeText(reply: RespReply): string {
  const { slot, partition, nodes } = responseIn(reply) as KeyPlace;
  return [`Slot ${slot} of partition ${partition} is on:`, ...nodes.map(nodeLine)].join("\n");
}

/** Formats the response to HEARTBEAT. */
export function heartbeatText(reply: RespReply): string {
  const { nodes, replicationFactor, warning } = responseIn(reply) as Heartbeat;
  const warnings = warning === undefined ? [] : [cellText(`Warning: ${warning}`)];
  const factor = `Replication factor: ${replicationFactor}`;
  return ["Known nodes:", ...nodes.map(nodeLine), factor, ...warnings].join("\n");
}

function nodeLine({ address, name, role }: ListedNode): string {
  return cellText(`${address || "-"} (${name}, ${role})`);
}

/** The settings that can be changed at runtime. */
const changeable = ["replication-factor", "placement"] as const;

/** Changes a setting. The change persists across restarts. */
export async function runSet(setting: string, value: string, options: NodeFlags): Promise<void> {
  if (!changeable.some((name) => name === setting)) {
    const text = `${shown(setting)} cannot be changed while a node runs; only ${changeable.join(" and ")} can`;
    throw badUsage(text);
  }
  const commands = [
    ["CONFIG", "SET", setting, value],
    ["HEARTBEAT"],
    ["TRUBA.NODES"],
    partitionsCommand,
  ];
  const replies = await askNode(options, commands);
  const refusal = replies.find((reply) => reply instanceof RespError);
  if (refusal !== undefined) throw failureOf(refusal, options);
  process.stdout.write(`${setting} is now ${value}\n`);
  const [, heartbeat = null, members, last = null] = replies;
  const { replicationFactor, placement } = responseIn(heartbeat) as Heartbeat;
  const membersCount = itemsIn(members).length;
  // The heartbeat of a node with no replica of partition 0 may not show the change yet.
  const factor = setting === "placement" ? replicationFactor : Number(value);
  const isSpread = setting === "placement" ? value === "spread" : placement !== undefined;
  const warning = factorWarning(factor, membersCount, isSpread ? "spread" : "full");
  if (warning !== undefined) process.stderr.write(`truba: warning: ${warning}\n`);
  if (setting !== "placement" || !isSpread) return;
  const advice = capacityAdvice({
    placement: "spread",
    replicationFactor,
    nodesCount: membersCount,
    partitionsCount: partitionsCountIn(last),
  });
  if (advice !== undefined) process.stdout.write(`Advice: ${advice}\n`);
}
