/**
 * Commands as data, read by dispatch, help, COMMAND, INFO and the reference page. `run`, `parse`,
 * `prepare` and `control` reject a call by throwing a TrubaError, before they write anything.
 */
import { TrubaError } from "../../base/errors.ts";
import type { Operation } from "../../machines/operation.ts";
import {
  type ErrorOutcome,
  type Outcome,
  type ValueOutcome,
  outcomeOf,
} from "../../machines/outcome.ts";
import type { OutcomeSink } from "../../partition/answer.ts";
import type { RespWriter } from "../../protocol/resp/resp-writer.ts";
import type { NeededRole } from "../access.ts";
import { type Call, bytesOf, isWord, textOf } from "./call.ts";
import type { VerbFacts } from "../../protocol/verbs/verb-facts.ts";
import type { ReadScope } from "./request-order.ts";
import type { RespClient, WriteReply } from "./resp-client.ts";

export type CommandGroup =
  | VerbFacts["group"]
  | "subscriptions"
  | "transactions"
  | "functions"
  | "connection"
  | "server"
  | "cluster";

export interface CommandFacts {
  /** Upper case. */
  readonly name: string;
  /** As in Redis: the argument count including the name; a negative value is a minimum. */
  readonly arity: number;
  /** As in Redis' COMMAND: readonly, write, fast, loading, stale, noscript, … */
  readonly flags: readonly string[];
  /** The required role; `none`: allowed before authentication. */
  readonly role: NeededRole | "none";
  readonly group: CommandGroup;
  /** The Truba version that introduced the command. */
  readonly since: string;
  /** The argument syntax shown in help. */
  readonly usage: string;
  readonly help: string;
  /** Key positions as in Redis' COMMAND. A negative `last` counts from the end; 0 0 0 = no keys. */
  readonly keys: readonly [first: number, last: number, step: number];
  /** The index of the argument that gives the number of keys, if any. */
  readonly keyCountAt?: number;
  /** Describes the reply, if `help` does not. */
  readonly answer?: string;
  /** Describes the arguments. */
  readonly arguments?: readonly ArgumentFacts[];
  /** Whether an argument is a value, where an option could begin. Default: it is not. */
  isValueAt?(call: Call, index: number): boolean;
  /** Subcommands, selected by argument 1. */
  readonly subcommands?: readonly Subcommand[];
}

export interface ArgumentFacts {
  /** The argument's syntax in the usage line. */
  readonly usage: string;
  readonly help: string;
}

/**
 * The fallback for `run` when this node lacks a replica that `run` would read. `isLocal`: the
 * connection is READONLY. `call` stays valid throughout. Rejects with TrubaError.
 */
export type Query = (call: Call, client: RespClient, isLocal: boolean) => Promise<WriteReply>;

/** A subcommand such as CLIENT ID. It replies like a {@link PlainCommand}. */
export interface Subcommand {
  /** Upper case, without the parent command's name. */
  readonly name: string;
  /** As in Redis; includes the command and subcommand names. */
  readonly arity: number;
  /** Defaults to the parent command's role. */
  readonly role?: NeededRole;
  readonly usage: string;
  readonly help: string;
  /** The index of the key argument, if any. */
  readonly key?: number;
  run(call: Call, client: RespClient, reply: RespWriter): void;
  readonly query?: Query;
}

/** A command that replies directly from the node's current state. */
export interface PlainCommand extends CommandFacts {
  readonly kind: "plain";
  /** For READONLY: whether the local replica has the item. By default, keys are record keys. */
  finds?(call: Call, client: RespClient): boolean;
  run(call: Call, client: RespClient, reply: RespWriter): void;
  /** Set for commands that read partition state. */
  readonly query?: Query;
}

/** The inputs of a write besides its arguments. */
export interface WriteContext {
  readonly requestId?: string | undefined;
  /** Decides the slot of a write that names no key. */
  readonly tag?: string | undefined;
}

/** A command that becomes one operation. It may have a request id and is allowed in MULTI. */
export interface WriteCommand extends CommandFacts {
  readonly kind: "write";
  /** Parses the call into an operation that is valid until the next parse. */
  parse(call: Call, client: RespClient, context?: WriteContext): Operation;
  /** For a keyless write: its tag, if any. Without one it uses its atomic group's partition. */
  tagOf?(call: Call): string | undefined;
  /** The command that runs this call instead, if it needs more than one operation. */
  variantFor?(call: Call): LogCommand | undefined;
  render(outcome: Outcome, reply: RespWriter, client: RespClient): void;
}

/** A command that becomes one operation per key. Keys start at argument 1. */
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
  /** Whether the request may block. If so, it starts only after all earlier replies. */
  readonly waits: boolean;
  /** Whether the request leases nothing, so that a half-closed client still gets its reply. */
  readonly onlyReads?: boolean;
  /** For a request without WAIT: later writes to its scope are held until it is answered. */
  readonly holdsWrites?: boolean;
  /** The maximum size of the reply. */
  readonly answerMaxBytes: number;
  /** The reply at the connection's deadline. A request that waits on purpose has none. */
  readonly overdue: ErrorOutcome | undefined;
  /** For a pop or take: the request, with which its items can be given back. */
  readonly source?: object | undefined;
  /** Starts the request; `sink` gets the outcome. Returns a cancel function. Throws TrubaError. */
  begin(requestId: string | undefined, sink: OutcomeSink, tag: number): (() => void) | undefined;
}

/** A read of records. Inside MULTI it sees the group's earlier writes. */
export interface ReadCommand extends CommandFacts {
  readonly kind: "read";
  /** If false, the command reads only versions and expiry times. */
  readonly readsValues: boolean;
  run(call: Call, client: RespClient, reply: RespWriter): void;
  /** Writes the reply, given one record per key. */
  render(records: readonly ValueOutcome[], call: Call, client: RespClient): void;
}

/**
 * A command that changes how later commands are handled: MULTI, EXEC, DISCARD, REQUEST, FCALL,
 * QUIT, RESET. It runs immediately, but its reply is sent in order. It may retain the call.
 */
export interface ControlCommand extends CommandFacts {
  readonly kind: "control";
  control(call: Call, client: RespClient): void;
  /** The command that is queued instead inside MULTI. */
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

/** Runs a command that bypasses the log, and writes its reply or error. */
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

/**
 * A copy of the id in a write's trailing `REQUEST id`. In a list of keys the keyword must be in
 * upper case, because "request" is a likely key.
 */
export function requestIdOf(command: Command, call: Call): Buffer | undefined {
  const bare = call.count - 2;
  if (bare < Math.abs(command.arity) || !isWord(call, bare, "REQUEST")) return undefined;
  if (!takesRequestId(command) || command.isValueAt?.(call, bare) === true) return undefined;
  if (command.keys[1] < 0 && textOf(call, bare) !== "REQUEST") return undefined;
  return Buffer.from(bytesOf(call, bare + 1));
}

function takesRequestId(command: Command): boolean {
  const { kind } = command;
  return kind === "log" ? command.takesRequestId : kind === "write" || kind === "many";
}

/** The role that a call requires. Unknown commands require `read`. */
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
