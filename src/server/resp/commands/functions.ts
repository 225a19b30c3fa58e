/** FCALL record.set 1 key …: calls a dotted command in a form that any cluster client can route. */
import { TrubaError } from "../../../base/errors.ts";
import { type Call, CallView, quoted, textOf } from "../call.ts";
import type { Command, ControlCommand } from "../command.ts";

const facts = {
  kind: "control",
  arity: -3,
  group: "functions",
  usage: "function keys [key ...] [argument ...]",
  keys: [3, 3, 1],
  keyCountAt: 2,
} as const;

/** `functions`: the commands that FCALL may call. */
export function functionCommands(functions: readonly Command[]): readonly Command[] {
  const byName = new Map(functions.map((command) => [command.name, command]));
  const checked = (call: Call): Command => {
    const found = byName.get(textOf(call, 1).toUpperCase());
    if (found === undefined)
      throw new TrubaError(
        "ERR",
        `Function not found: ${quoted(call, 1)}; functions are the dotted names in COMMAND LIST`,
      );
    const keys = found.keys[0] === 0 ? 0 : 1;
    if (textOf(call, 2) === String(keys)) return found;
    throw new TrubaError(
      "ERR",
      `${found.name.toLowerCase()} takes ${keys === 0 ? "no" : "one"} key; the number of keys is ${quoted(call, 2)} and must be ${keys}`,
    );
  };
  const calls = (mayWrite: boolean): ControlCommand["control"] => {
    return (call, client) => {
      const found = checked(call);
      if (!mayWrite && found.role !== "read")
        throw new TrubaError(
          "ERR",
          `Can not execute a script with write flag using *_ro command: ${found.name.toLowerCase()} writes`,
        );
      client.dispatch(new CallView(call, { nameIndex: 1, firstIndex: 3, end: call.count }));
    };
  };
  return [
    {
      ...facts,
      name: "FCALL",
      flags: ["write", "movablekeys"],
      role: "read",
      since: "0.1.0",
      help: "Call a command with a dot in its name, such as record.set or queue.push, so that cluster clients can route it by key.",
      control: calls(true),
    },
    {
      ...facts,
      name: "FCALL_RO",
      flags: ["readonly", "movablekeys"],
      role: "read",
      since: "0.2.0",
      help: "Call a read-only command, like FCALL.",
      control: calls(false),
    },
  ];
}
