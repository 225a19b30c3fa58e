/** CLUSTER COUNTKEYSINSLOT and GETKEYSINSLOT. Both scan the records of the slot's partition. */
import { TrubaError } from "../../../base/errors.ts";
import { limits } from "../../../base/limits.ts";
import { recordQueries } from "../../../node/routing/record-queries.ts";
import { slotsCount } from "../../../slots/slots.ts";
import type { RespWriter } from "../../../protocol/resp/resp-writer.ts";
import { type Call, integerOf, quoted } from "../call.ts";
import type { Subcommand } from "../command.ts";
import { keySlices } from "../../../node/requests/record-scan.ts";
import { writeResponse } from "../response-writer.ts";

interface SlotKeys {
  /** The maximum number of keys that the reply needs. Throws TrubaError. */
  wanted(call: Call): number;
  /** Writes the reply. Keys are decoded as latin1. */
  render(keys: readonly string[], reply: RespWriter): void;
}

export const slotKeysSubcommands: readonly Subcommand[] = [
  {
    name: "COUNTKEYSINSLOT",
    arity: 3,
    usage: "slot",
    help: "Count the records in a slot. Scans all records of the slot's partition.",
    ...slotKeysHandlers({
      wanted: () => Infinity,
      render: (keys, reply) => reply.integer(keys.length),
    }),
  },
  {
    name: "GETKEYSINSLOT",
    arity: 4,
    usage: "slot count",
    help: "Return up to count keys in a slot. May scan all records of the slot's partition.",
    ...slotKeysHandlers({
      wanted(call) {
        const count = integerOf(call, 3);
        if (count !== undefined && count >= 0) return count;
        throw new TrubaError("ERR", "Invalid number of keys");
      },
      render(keys, reply) {
        const bulks = keys.map((key) => Buffer.from(key, "latin1"));
        writeResponse(bulks, reply);
      },
    }),
  },
];

function slotKeysHandlers(command: SlotKeys): Required<Pick<Subcommand, "run" | "query">> {
  return {
    run(call, { context }, reply) {
      const [slot, count] = [slotAt(call), command.wanted(call)];
      const replica = context.node.routeOf(slot).mustBeLocal();
      const keys: string[] = [];
      let from = 0;
      do {
        const wanted = { from, count: limits.sweepMaxRows, slot };
        const page = recordQueries["records.keys"](replica, wanted);
        keys.push(...page.keys);
        from = page.next;
      } while (from !== 0 && keys.length < count);
      command.render(keys.slice(0, count), reply);
    },
    async query(call, { context: { node, clock } }, isLocal) {
      const [slot, count] = [slotAt(call), command.wanted(call)];
      const keys: string[] = [];
      for await (const slice of keySlices([node.routeOf(slot)], clock, { isLocal, slot })) {
        if (slice.isFirst) keys.length = 0;
        keys.push(...slice.keys);
        if (keys.length >= count) break;
      }
      return (reply) => command.render(keys.slice(0, count), reply);
    },
  };
}

/** Argument 2 as a slot. */
function slotAt(call: Call): number {
  const slot = integerOf(call, 2);
  if (slot !== undefined && slot >= 0 && slot < slotsCount) return slot;
  throw new TrubaError(
    "ERR",
    `Invalid slot ${quoted(call, 2)}; it must be from 0 to ${slotsCount - 1}`,
  );
}
