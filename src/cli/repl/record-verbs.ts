/** The REPL's record verbs, in Warehouse's syntax. The value of SET is the raw rest of the line. */

export interface RecordCommand {
  /** The name that the user types. */
  readonly name: "SET" | "GET" | "DELETE" | "WHERE";
  /** The command that is sent. */
  readonly command: "RECORD.SET" | "RECORD.GET" | "RECORD.DELETE" | "TRUBA.WHERE";
  readonly kind: "write" | "read";
  readonly usage: string;
  readonly help: string;
  readonly answer: string;
}

export const recordVerbs: readonly RecordCommand[] = [
  {
    name: "SET",
    command: "RECORD.SET",
    kind: "write",
    usage: "SET key value",
    help: "Sets a record. The value is the rest of the line, including quotes and spaces. The key must be a version 4 UUID. For other keys use record set.",
    answer: "Created (n replicas) or Updated (n replicas), where n replicas have stored the write",
  },
  {
    name: "GET",
    command: "RECORD.GET",
    kind: "read",
    usage: "GET key",
    help: "Reads the value of a record. For keys that are not UUIDs use record get.",
    answer: "the value, or Not found",
  },
  {
    name: "DELETE",
    command: "RECORD.DELETE",
    kind: "write",
    usage: "DELETE key",
    help: "Deletes a record. For keys that are not UUIDs use record delete.",
    answer: "Deleted (n replicas), or Not found",
  },
  {
    name: "WHERE",
    command: "TRUBA.WHERE",
    kind: "read",
    usage: "WHERE key",
    help: "Lists the nodes that store a record.",
    answer: "slot and partition, then a line for each node, the leader first",
  },
];

export interface CounterCommand extends Pick<RecordCommand, "usage" | "help" | "answer"> {
  readonly name: "INCR" | "DECR" | "INCRBY" | "DECRBY";
}

/** Redis' counter commands. They accept any key, quoted as in a shell. */
export const counterVerbs: readonly CounterCommand[] = (
  [
    ["INCR", "key", "Adds 1 to a counter."],
    ["DECR", "key", "Subtracts 1 from a counter."],
    ["INCRBY", "key amount", "Adds to a counter."],
    ["DECRBY", "key amount", "Subtracts from a counter."],
  ] as const
).map(([name, words, help]) => ({
  name,
  usage: `${name} ${words}`,
  help,
  answer: "the new value",
}));
