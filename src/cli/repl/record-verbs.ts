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
    help: "Sets a record. The value is the rest of the line, quotes and blanks included; the key is a UUID of version 4.",
    answer: "Created (n replicas) or Updated (n replicas): copies that hold it",
  },
  {
    name: "GET",
    command: "RECORD.GET",
    kind: "read",
    usage: "GET key",
    help: "The value of a record.",
    answer: "the value, or Not found",
  },
  {
    name: "DELETE",
    command: "RECORD.DELETE",
    kind: "write",
    usage: "DELETE key",
    help: "Deletes a record.",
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
