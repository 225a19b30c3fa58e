/**
 * The log time of a replica's last numbered operation. The replica's own timestamp may be later,
 * because an entry without such an operation advances it too.
 */
import type { Moment } from "../../../src/machines/machine.ts";
import type { MachineStack } from "../../../src/machines/stack.ts";

type Stack = Pick<MachineStack, "apply">;
type Applied = Pick<Moment, "number" | "timestamp">;

const lastOperations = new WeakMap<Stack, Applied>();

/** The first call begins to watch the replica. Its timestamp stands in for what was not seen. */
export function lastOperationMs(replica: Applied & { readonly stack: Stack }): number {
  const last = lastOperations.get(replica.stack) ?? watch(replica.stack);
  return last.number === replica.number ? last.timestamp : replica.timestamp;
}

function watch(stack: Stack): Applied {
  const last = { number: -1, timestamp: 0 };
  const apply = stack.apply.bind(stack);
  stack.apply = (operation, moment, isReleased) => {
    const before = moment.number;
    const outcome = apply(operation, moment, isReleased);
    if (moment.number > before) [last.number, last.timestamp] = [moment.number, moment.timestamp];
    return outcome;
  };
  lastOperations.set(stack, last);
  return last;
}
