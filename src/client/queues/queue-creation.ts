/** Creates a queue, or brings an existing one up to its definition. */
import { hasCode, TrubaError } from "../../base/errors.ts";
import type { RequestOf } from "../../protocol/verbs/requests.ts";
import { slotOfName } from "../../slots/slots.ts";
import type { Caller, TurnOptions } from "../caller.ts";
import { warnOfIgnoredSettings } from "../definition-hints.ts";
import type { CreateOptions } from "./queue-options.ts";
import { restoredDefaults } from "./queue-policies.ts";

type Defined = RequestOf<"queue.alter">;

/** Returns whether the queue was created. */
export function createQueue(
  caller: Caller,
  defined: Defined,
  options: CreateOptions,
): Promise<boolean> {
  if (options.alter !== true) return create(caller, defined, options);
  // Later writes must not come between the create and the alter.
  const send = (_: unknown, turn: CreateOptions & TurnOptions) => create(caller, defined, turn);
  return caller.unready.inTurn([slotOfName(defined.queue)], undefined, options, send, () => true);
}

async function create(
  caller: Caller,
  defined: Defined,
  options: CreateOptions & TurnOptions,
): Promise<boolean> {
  const { ifAbsent = true, alter = false, signal, hasTurn } = options;
  try {
    const { created } = await caller.call("queue.create", { ...defined, ifAbsent }, options);
    if (created) return true;
  } catch (error) {
    const exists = hasCode(error, "QUEUEEXISTS");
    if (!exists || !ifAbsent || !alter) throw error;
    await addPriorities(caller, defined, options);
    return false;
  }
  // The queue may have more priorities than the definition, and keeps them.
  const { implementation: _, order: __, priorityMin: ___, priorityMax: ____, ...own } = defined;
  if (alter)
    await caller.call("queue.alter", { ...restoredDefaults(), ...own }, { signal, hasTurn });
  else await compareSettings(caller, own, options);
  return false;
}

async function compareSettings(
  caller: Caller,
  { queue, ...defined }: Defined,
  { signal }: CreateOptions,
): Promise<void> {
  if (Object.keys(defined).length === 0) return;
  // The call has succeeded, so a failure here only costs the warning.
  const stored = await caller.call("queue.stats", { queue }, { signal }).catch(() => defined);
  const remedy = "to apply the definition, call create({ alter: true })";
  warnOfIgnoredSettings(caller, { of: `queue "${queue}"`, defined, stored }, remedy);
}

/** Also sets the policies. Rejects with QUEUEEXISTS if the queue cannot have these priorities. */
async function addPriorities(
  caller: Caller,
  defined: Defined,
  { signal, hasTurn }: TurnOptions,
): Promise<void> {
  const request = { order: "lowest", ...restoredDefaults(), ...defined } as const;
  await caller.call("queue.alter", request, { signal, hasTurn }).catch((cause: unknown) => {
    if (!hasCode(cause, "BADPRIORITYRANGE")) throw cause;
    throw new TrubaError("QUEUEEXISTS", cause.message, { cause });
  });
}
