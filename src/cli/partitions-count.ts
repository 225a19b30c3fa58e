/** Asks a node how many partitions its database has. */
import { responseIn } from "../client/resp/resp-responses.ts";
import type { KeyPlace } from "../protocol/heartbeat.ts";
import type { RespReply } from "../protocol/resp/resp-reply.ts";
import { lastSlotKey } from "../slots/slots.ts";

export const partitionsCommand = ["TRUBA.WHERE", lastSlotKey] as const;

/** Reads the reply to {@link partitionsCommand}. */
export function partitionsCountIn(reply: RespReply): number {
  return (responseIn(reply) as KeyPlace).partition + 1;
}
