/** Atomic groups: WATCH, MULTI, EXEC, DISCARD, and the group's request id. */
import type { Command } from "../command.ts";

const facts = {
  arity: 1,
  flags: ["noscript", "fast"],
  role: "read",
  group: "transactions",
  since: "0.1.0",
  usage: "",
  keys: [0, 0, 0],
} as const;

const unwatch = { ...facts, name: "UNWATCH", help: "Stop watching all records." };

export const transactionCommands: readonly Command[] = [
  {
    ...facts,
    kind: "control",
    name: "MULTI",
    help: "Start an atomic group: commands are queued until EXEC.",
    control: (_, client) => client.transactions.begin(),
  },
  {
    ...facts,
    kind: "control",
    name: "EXEC",
    help: "Apply the queued commands atomically. If one fails, nothing is applied and the error gives its index and the reason.",
    control: (_, client) => client.transactions.execute(),
  },
  {
    ...facts,
    kind: "control",
    name: "DISCARD",
    help: "Discard the queued commands.",
    control: (_, client) => client.transactions.discard(),
  },
  {
    ...facts,
    kind: "control",
    name: "REQUEST",
    arity: 2,
    usage: "id",
    help: "Set the group's request id inside MULTI. For a single write, append REQUEST id to its arguments instead.",
    control: (call, client) => client.transactions.queueRequestId(call),
  },
  {
    ...facts,
    kind: "control",
    name: "WATCH",
    arity: -2,
    since: "0.4.0",
    usage: "key [key ...]",
    keys: [1, -1, 1],
    help: "Watch records. If any of their versions changes, the next EXEC applies nothing and returns nil.",
    control: (call, client) => client.transactions.watch(call),
  },
  {
    ...unwatch,
    kind: "control",
    queued: { ...unwatch, kind: "plain", run: (_call, _client, reply) => reply.ok() },
    control(_, client) {
      client.transactions.unwatch();
      client.answer((reply) => reply.ok());
    },
  },
];
