/** Creates a queue, or brings an existing one up to its definition. */
import { hasCode, TrubaError } from "../../base/errors.ts";
import { present } from "../../base/present.ts";
import { slotOfName } from "../../slots/slots.ts";
import { type Caller, type CallLimits, isNodeFull, type TurnOptions } from "../caller.ts";
import { declarationOf } from "../named-settings.ts";
import type { QueueDefinition } from "../definitions.ts";
import type { CreateOptions } from "./queue-options.ts";
import { restoredDefaults } from "./queue-policies.ts";

export type DefinedQueue = Pick<QueueDefinition<never>, "name" | "settings" | "named">;

/** Returns whether the queue was created. */
export function createQueue(
  caller: Caller,
  defined: DefinedQueue,
  options: CreateOptions,
): Promise<boolean> {
  if (options.alter !== true && !namesSettings(defined)) return create(caller, defined, options);
  // Later writes must not come between the create and the changes.
  const send = (_: unknown, turn: CreateOptions & TurnOptions) => create(caller, defined, turn);
  return caller.unready.inTurn([slotOfName(defined.name)], undefined, options, send, () => true);
}

/** Whether a worker must call {@link applyDefinition}. */
export function namesSettings(defined: DefinedQueue): boolean {
  return defined.named !== undefined || hasPriorities(defined);
}

/** For a worker, which can serve the queue whatever its priorities are. Rejects with NOQUEUE. */
export async function applyDefinition(
  caller: Caller,
  defined: DefinedQueue,
  limited: CallLimits,
): Promise<void> {
  await caller.declarations.apply(declarationOf(defined), limited.signal);
  if (!hasPriorities(defined)) return;
  await addPriorities(caller, defined, limited).catch((error: unknown) => {
    if (!hasCode(error, "QUEUEEXISTS") && !isNodeFull(error)) throw error;
  });
}

async function create(
  caller: Caller,
  defined: DefinedQueue,
  options: CreateOptions & TurnOptions,
): Promise<boolean> {
  const { name: queue, settings } = defined;
  const { ifAbsent = true, alter = false, signal, hasTurn } = options;
  let created = false;
  try {
    ({ created } = await caller.call("queue.create", { queue, ...settings, ifAbsent }, options));
  } catch (error) {
    if (!hasCode(error, "QUEUEEXISTS") || !ifAbsent) throw error;
    await addPriorities(caller, defined, { signal, hasTurn });
  }
  if (alter && !created) {
    // The queue may have more priorities than the definition, and keeps them.
    const { implementation: _, order: __, priorityMin: ___, priorityMax: ____, ...own } = settings;
    await caller.call("queue.alter", { queue, ...restoredDefaults(), ...own }, { signal, hasTurn });
  }
  const target = { type: "queue", name: queue } as const;
  await caller.declarations.afterCreate(target, declarationOf(defined), { created, alter, signal });
  return created;
}

function hasPriorities({ settings }: DefinedQueue): boolean {
  return settings.implementation !== "fifo";
}

/** Rejects with QUEUEEXISTS if the queue cannot have these priorities. */
async function addPriorities(
  caller: Caller,
  { name, settings }: DefinedQueue,
  options: TurnOptions,
): Promise<void> {
  const { implementation, order = "lowest", priorityMin, priorityMax } = settings;
  const request = { queue: name, order, ...present({ implementation, priorityMin, priorityMax }) };
  await caller.call("queue.alter", request, options).catch((cause: unknown) => {
    if (!hasCode(cause, "BADPRIORITYRANGE")) throw cause;
    throw new TrubaError("QUEUEEXISTS", cause.message, { cause });
  });
}
