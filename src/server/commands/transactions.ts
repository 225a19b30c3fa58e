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

const unwatch = { ...facts, name: "UNWATCH", help: "Forgets the watched records." };

export const transactionCommands: readonly Command[] = [
  {
    ...facts,
    kind: "control",
    name: "MULTI",
    help: "Begins an atomic group: commands are queued until EXEC. All keys must be on one partition.",
    control: (_, client) => client.transactions.begin(),
  },
  {
    ...facts,
    kind: "control",
    name: "EXEC",
    help: "Applies the group: all of it, or nothing with the index and the reason.",
    control: (_, client) => client.transactions.execute(),
  },
  {
    ...facts,
    kind: "control",
    name: "DISCARD",
    help: "Forgets the group.",
    control: (_, client) => client.transactions.discard(),
  },
  {
    ...facts,
    kind: "control",
    name: "REQUEST",
    arity: 2,
    usage: "id",
    help: "Inside MULTI: the group's request id. A write takes it behind its arguments.",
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
    help: "The next EXEC does nothing and answers nil if one of these records has another version by then.",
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
