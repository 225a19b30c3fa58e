/** The REPL's record verbs, in Warehouse's syntax. The value of SET is the raw rest of the line. */

export interface RecordCommand {
  /** As typed. */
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
    help: "Sets a record. The value is the rest of the line, quotes and blanks included; the key is a UUID of version 4. For other keys use record set.",
    answer: "Created (n replicas) or Updated (n replicas): copies that hold it",
  },
  {
    name: "GET",
    command: "RECORD.GET",
    kind: "read",
    usage: "GET key",
    help: "The value of a record. For keys that are not UUIDs use record get.",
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
    help: "The nodes of a record.",
    answer: "slot and partition, then a line for each node, the leader first",
  },
];

export interface CounterCommand extends Pick<RecordCommand, "usage" | "help" | "answer"> {
  readonly name: "INCR" | "DECR" | "INCRBY" | "DECRBY";
}

/** Redis' counters. They take any key, quoted as in a shell. */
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
