/**
 * Commands as data, read by dispatch, help, COMMAND, INFO and the reference page. `run`, `parse`,
 * `prepare` and `control` refuse a call by throwing a TrubaError, before they write anything.
 */
import { TrubaError } from "../base/errors.ts";
import type { Operation } from "../machines/operation.ts";
import { type Outcome, type ValueOutcome, outcomeOf } from "../machines/outcome.ts";
import type { OutcomeSink } from "../partition/answer.ts";
import type { RespWriter } from "../protocol/resp-writer.ts";
import type { NeededRole } from "./access.ts";
import { type Call, bytesOf, isWord } from "./call.ts";
import type { ReadScope } from "./request-order.ts";
import type { RespClient, WriteReply } from "./resp/resp-client.ts";

export type CommandGroup =
  | "records"
  | "queues"
  | "sessions"
  | "workflows"
  | "schedules"
  | "documents"
  | "subscriptions"
  | "transactions"
  | "functions"
  | "connection"
  | "server"
  | "cluster";

export interface CommandFacts {
  /** In capitals, as users write it. */
  readonly name: string;
  /** As in Redis: the number of arguments with the name; negative = at least so many. */
  readonly arity: number;
  /** As in Redis' COMMAND: readonly, write, fast, loading, stale, noscript, … */
  readonly flags: readonly string[];
  /** The required role; `none`: allowed before authentication. */
  readonly role: NeededRole | "none";
  readonly group: CommandGroup;
  /** Version of Truba that brought it. */
  readonly since: string;
  /** Its arguments, as help shows them. */
  readonly usage: string;
  readonly help: string;
  /** Key positions as in Redis' COMMAND. A negative `last` counts from the end; 0 0 0 = no keys. */
  readonly keys: readonly [first: number, last: number, step: number];
  /** The index of the argument that counts the keys after it, if there is one. */
  readonly keyCountAt?: number;
  /** Describes the answer, if `help` does not. */
  readonly answer?: string;
  /** Describes the arguments. */
  readonly arguments?: readonly ArgumentFacts[];
  /** If argument 1 names one of these. */
  readonly subcommands?: readonly Subcommand[];
}

export interface ArgumentFacts {
  /** As the usage line has it. */
  readonly usage: string;
  readonly help: string;
}

/**
 * Answers as `run` does where this node lacks a replica that `run` would read. `isLocal`: the
 * connection is READONLY. The call does not change. Rejects with TrubaError.
 */
export type Query = (call: Call, client: RespClient, isLocal: boolean) => Promise<WriteReply>;

/** One of the commands that share a name, as CLIENT ID. Answers as a {@link PlainCommand} does. */
export interface Subcommand {
  /** In capitals, without the name that it stands behind. */
  readonly name: string;
  /** As in Redis; both names count. */
  readonly arity: number;
  /** Unless it is that of the command. */
  readonly role?: NeededRole;
  readonly usage: string;
  readonly help: string;
  /** Where its key stands, if it has one. */
  readonly key?: number;
  run(call: Call, client: RespClient, reply: RespWriter): void;
  readonly query?: Query;
}

/** Answers directly from the node's current state. */
export interface PlainCommand extends CommandFacts {
  readonly kind: "plain";
  /** For READONLY: whether this copy has the thing to read. By default the keys name records. */
  finds?(call: Call, client: RespClient): boolean;
  run(call: Call, client: RespClient, reply: RespWriter): void;
  /** Of a command that reads the state of partitions. */
  readonly query?: Query;
}

/** The inputs of a write besides its arguments. */
export interface WriteContext {
  readonly requestId?: string | undefined;
  /** Decides the slot of a write that names no key. */
  readonly tag?: string | undefined;
}

/** Becomes one operation; may carry a request id, may stand in MULTI. */
export interface WriteCommand extends CommandFacts {
  readonly kind: "write";
  /** Parses the call into an operation that is good until the next parse. */
  parse(call: Call, client: RespClient, context?: WriteContext): Operation;
  /** The call's tag, if any, for a write that needs no key and otherwise follows its group. */
  tagOf?(call: Call): string | undefined;
  render(outcome: Outcome, reply: RespWriter, client: RespClient): void;
}

/** Becomes an operation for each of its keys, argument 1 and on. */
export interface ManyCommand extends CommandFacts {
  readonly kind: "many";
  parse(call: Call, index: number, client: RespClient): Operation;
  /** Its operations are one group, so its keys must be on one partition. */
  readonly isAtomic: boolean;
  render(outcomes: readonly Outcome[], reply: RespWriter): void;
}

/** A take or queue administration: asynchronous, with one or more operations. Not in MULTI. */
export interface LogCommand extends CommandFacts {
  readonly kind: "log";
  readonly takesRequestId: boolean;
  prepare(call: Call, client: RespClient): PreparedRequest;
  render(outcome: Outcome, reply: RespWriter, client: RespClient): void;
}

export interface PreparedRequest {
  readonly scope: ReadScope;
  /** It may wait for others; so it begins when everything before it is answered. */
  readonly waits: boolean;
  /** It hands out nothing, so a client that has ended its side is still answered. */
  readonly onlyReads?: boolean;
  /** A read without WAIT: writes to its slot wait for its answer, so that it does not see them. */
  readonly holdsWrites?: boolean;
  /** Its answer may be so large. */
  readonly answerMaxBytes: number;
  /** The outcome goes to the sink. Returns how to give up waiting. Throws TrubaError. */
  begin(requestId: string | undefined, sink: OutcomeSink, tag: number): (() => void) | undefined;
}

/** A read of records. Inside MULTI it sees the group's earlier writes. */
export interface ReadCommand extends CommandFacts {
  readonly kind: "read";
  /** Otherwise it looks only at versions and expiries. */
  readonly readsValues: boolean;
  run(call: Call, client: RespClient, reply: RespWriter): void;
  /** Answers from the records of its keys. */
  render(records: readonly ValueOutcome[], call: Call, client: RespClient): void;
}

/**
 * Changes how later commands are handled: MULTI, EXEC, DISCARD, REQUEST, FCALL, QUIT, RESET. Runs
 * at once, but is answered in order. It may keep the call.
 */
export interface ControlCommand extends CommandFacts {
  readonly kind: "control";
  control(call: Call, client: RespClient): void;
  /** Inside MULTI this is queued in its place. */
  readonly queued?: PlainCommand;
}

export type Command =
  | PlainCommand
  | WriteCommand
  | ManyCommand
  | LogCommand
  | ReadCommand
  | ControlCommand;

export function keysCount({ keys: [first, last, step] }: CommandFacts, call: Call): number {
  return first === 0 ? 0 : Math.floor(((last > 0 ? last : call.count + last) - first) / step) + 1;
}

/** Writes the answer of a command that does not go through the log, or its refusal. */
export function runCommand(
  command: PlainCommand | ReadCommand,
  call: Call,
  client: RespClient,
): void {
  try {
    command.run(call, client, client.reply);
  } catch (error) {
    client.writeError(outcomeOf(error));
  }
}

export function hasArity({ count }: Call, arity: number): boolean {
  return arity > 0 ? count === arity : count >= -arity;
}

export function wrongArity(name: string): TrubaError {
  return new TrubaError("ERR", `wrong number of arguments for '${name.toLowerCase()}' command`);
}

/** A copy of the id in a trailing `REQUEST id`. */
export function requestIdOf(command: Command, call: Call): Buffer | undefined {
  const bare = call.count - 2;
  if (bare < Math.abs(command.arity) || !isWord(call, bare, "REQUEST")) return undefined;
  return Buffer.from(bytesOf(call, bare + 1));
}

/** The role that a call needs. Learning that a command is unknown needs `read`. */
export function neededRole(command: Command | undefined, call: Call): NeededRole | "none" {
  if (command === undefined) return "read";
  return subcommandOf(command, call)?.role ?? command.role;
}

function subcommandOf({ subcommands }: Command, call: Call): Subcommand | undefined {
  return call.count < 2 ? undefined : subcommands?.find(({ name }) => isWord(call, 1, name));
}

/** `undefined` if the call does not read the state of partitions. */
export function queryOf(command: PlainCommand, call: Call): Query | undefined {
  const subcommand = subcommandOf(command, call);
  if (subcommand === undefined) return command.query;
  return hasArity(call, subcommand.arity) ? subcommand.query : undefined;
}

/** The Redis version reported to clients, whose libraries branch on it. */
export const redisVersion = "7.2.4";
