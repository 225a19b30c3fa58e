/**
 * Builds a command for each queue, session, workflow and schedule verb in protocol/verbs/verbs.ts:
 * `queue.push` becomes QUEUE.PUSH.
 */
import { assert } from "../../base/assert.ts";
import { limits } from "../../base/limits.ts";
import { type Outcome, done, outcomeOf } from "../../machines/outcome.ts";
import { type Owner, detached } from "../../machines/owner.ts";
import { goesBack } from "../../machines/workflows/retry/cut.ts";
import { responseOf } from "../../node/requests/request-operation.ts";
import { tagOfRequest } from "../../node/requests/request-tags.ts";
import type { FieldType } from "../../protocol/verbs/field.ts";
import {
  type AnyRequest,
  holdsWork,
  type RequestOf,
  type Verb,
} from "../../protocol/verbs/requests.ts";
import type { RespWriter } from "../../protocol/resp/resp-writer.ts";
import type { VerbFacts, VerbField } from "../../protocol/verbs/verb-facts.ts";
import { type TableVerb, verbs } from "../../protocol/verbs/verbs.ts";
import type { Call } from "./call.ts";
import type {
  ArgumentFacts,
  Command,
  CommandFacts,
  LogCommand,
  PlainCommand,
  PreparedRequest,
  WriteCommand,
} from "./command.ts";
import { unconfirmedWrite, unfinishedRead } from "./reply-deadline.ts";
import { writeResponse } from "./response-writer.ts";
import type { RespClient } from "./resp-client.ts";
import { VerbParser, numberIn } from "./verb-call.ts";

/** The maximum reply size of a take or a blocking read. */
const answerMaxBytes = limits.takeMaxBytes + limits.valueMaxBytes;

export function verbCommand(verb: TableVerb): Command {
  const facts: VerbFacts & { kind: Exclude<VerbFacts["kind"], "change"> } = verbs[verb];
  const parser = new VerbParser(verb.toUpperCase(), facts.fields);
  const base = { ...commandFacts(verb, facts), isValueAt: parser.isValueAt.bind(parser) };
  if (facts.kind === "read" && facts.traits.waits) return waitingReadCommand(verb, base, parser);
  if (facts.kind === "read") return readCommand(verb, base, parser);
  if (facts.kind !== "write") return logCommand(verb, base, parser, facts.kind);
  const write = writeCommand(verb, base, parser);
  if (verb !== "workflow.retry") return write;
  const goingBack = logCommand(
    verb,
    { ...base, name: `${base.name} with FROM or PLAN` },
    parser,
    "admin",
  );
  const isGoingBack = (call: Call) => goesBack(parser.parse(call) as RequestOf<typeof verb>);
  return { ...write, variantFor: (call) => (isGoingBack(call) ? goingBack : undefined) };
}

export function commandFacts(verb: Verb, facts: VerbFacts): CommandFacts {
  const { fields, kind, group, since, help, answer } = facts;
  const positionals = fields.filter(({ word }) => word === undefined);
  const hasKey = positionals[0]?.type === "queue" || positionals[0]?.type === "session";
  const takesId = kind === "write" || kind === "admin";
  const usage = usageLine(fields);
  let words = 1 + positionals.length;
  if (positionals.some(({ type }) => type === "leases")) words++;
  const isExact = kind === "read" && fields.length === positionals.length;
  return {
    name: verb.toUpperCase(),
    arity: isExact ? words : -words,
    flags: kind === "read" ? ["readonly"] : ["write", "denyoom"],
    role: facts.role ?? (kind === "read" ? "read" : "write"),
    group,
    since,
    usage: takesId ? `${usage} [REQUEST id]` : usage,
    help,
    answer,
    arguments: argumentFacts(fields),
    keys: hasKey ? [1, 1, 1] : [0, 0, 0],
  };
}

function render(verb: TableVerb): (outcome: Outcome, reply: RespWriter) => void {
  return (outcome, reply) => writeResponse(responseOf(verb, outcome), reply);
}

function readCommand(verb: TableVerb, facts: CommandFacts, parser: VerbParser): PlainCommand {
  return {
    ...facts,
    kind: "plain",
    finds(call, { context }) {
      try {
        return context.node.requests.find(verb, parser.parse(call)) !== undefined;
      } catch {
        // `run` will reject the invalid request, which needs no barrier.
        return true;
      }
    },
    run: (call, { context }, reply) =>
      writeResponse(context.node.requests.read(verb, parser.parse(call)), reply),
    async query(call, { context }, isLocal) {
      const how = { owner: detached, consistency: isLocal ? "local" : "linearizable" } as const;
      const response = await context.node.requests.call(verb, parser.parse(call), how);
      return (reply) => writeResponse(response, reply);
    },
  };
}

/** Like a blocking pop, a read that may block starts after all earlier replies. */
function waitingReadCommand(verb: TableVerb, facts: CommandFacts, parser: VerbParser): LogCommand {
  return {
    ...facts,
    kind: "log",
    takesRequestId: false,
    prepare(call, { context }) {
      const { requests } = context.node;
      const request = parser.parse(call);
      const begin: PreparedRequest["begin"] = (_requestId, sink, tag) => {
        const givenUp = new AbortController();
        const { signal } = givenUp;
        // A read has no operation outcome, so the response is attached to a `done` outcome.
        void requests.call(verb, request, { owner: detached, signal }).then(
          (response) => signal.aborted || sink.settle(tag, Object.assign({ response }, done)),
          (error: unknown) => signal.aborted || sink.settle(tag, outcomeOf(error)),
        );
        return () => givenUp.abort();
      };
      const scope = requests.slot(verb, request);
      const holdsWrites = (request["waitMs"] ?? 0) === 0;
      const overdue = holdsWrites ? unfinishedRead : undefined;
      return { scope, waits: true, onlyReads: true, holdsWrites, answerMaxBytes, overdue, begin };
    },
    render(outcome, reply) {
      assert("response" in outcome, "a blocking read's outcome must carry its response");
      writeResponse(outcome.response, reply);
    },
  };
}

function writeCommand(verb: TableVerb, facts: CommandFacts, parser: VerbParser): WriteCommand {
  const tagOf = (call: Call) => tagOfRequest({ verb, request: parser.parse(call) } as AnyRequest);
  return {
    ...facts,
    kind: "write",
    render: render(verb),
    parse(call, client, context) {
      const request = parser.parse(call);
      const owner = ownerFor(verb, request, client);
      return client.context.node.requests.operation(verb, request, owner, context);
    },
    ...(facts.keys[0] === 0 && { tagOf }),
  };
}

/** A connection becomes an owner only with its first request that holds work. */
function ownerFor(verb: TableVerb, request: object, client: RespClient): Owner {
  return holdsWork(verb, request) ? client.owner : detached;
}

function logCommand(
  verb: TableVerb,
  facts: CommandFacts,
  parser: VerbParser,
  kind: "take" | "admin",
): LogCommand {
  const isTake = kind === "take";
  // A reclaim returns no payloads, so any number of them can share a commit.
  const delivers = isTake && "count" in verbs[verb].request;
  // A take from all partitions joins the wait queues even without WAIT. No write may pass it then.
  const alwaysWaits = isTake && verbs[verb].traits.partition === "all";
  const prepare = (call: Call, client: RespClient): PreparedRequest => {
    const request = parser.parse(call);
    const { requests } = client.context.node;
    const count = numberIn(request, "count") ?? 1;
    const hasWait = (request["waitMs"] ?? 0) !== 0;
    // A sweep submits its operations one after another, so a later write could pass some of them.
    const isSweep =
      verb === "queue.purge" ||
      verb === "queue.retry" ||
      verb === "workflow.delete" ||
      (verb === "queue.revive" && request["task"] === undefined);
    const awaitsAnswer = verb === "workflow.ask" && request["waitMs"] !== 0;
    return {
      scope: requests.slot(verb, request),
      waits: alwaysWaits || (isTake && hasWait),
      holdsWrites: isSweep || (alwaysWaits && !hasWait),
      answerMaxBytes: delivers ? Math.min(count * limits.valueMaxBytes, answerMaxBytes) : 0,
      overdue: hasWait || isSweep || awaitsAnswer ? undefined : unconfirmedWrite,
      source: delivers ? request : undefined,
      // The wait for an answer is a read, which holds no work for the connection.
      ...(awaitsAnswer && {
        waits: true,
        onlyReads: true,
        answerMaxBytes: limits.valueMaxBytes,
      }),
      // Going back begins with a read, which must see the earlier writes, and ends with a write.
      ...(verb === "workflow.retry" && { waits: true, onlyReads: true, holdsWrites: true }),
      begin: (requestId, sink, tag) =>
        requests.submit(
          verb,
          request,
          { owner: ownerFor(verb, request, client), requestId },
          sink,
          tag,
        ),
    };
  };
  return { ...facts, kind: "log", takesRequestId: !isTake, prepare, render: render(verb) };
}

/** Usage placeholders for option values. Other types use the type's name. */
const values: Partial<Record<FieldType, string>> = {
  kinds: "kind,kind",
  bytes: "data",
  int64: "number",
};

function usageOf(field: VerbField): string {
  const { word, type, nullable = false, choices = [] } = field;
  if (type === "payloads")
    return word === undefined ? "count payload [payload ...]" : `[${word} count data [data ...]]`;
  if (word === undefined && field.optional === true) return `[${field.name}]`;
  if (word === undefined) return type === "leases" ? "task lease [task lease ...]" : field.name;
  if (type === "flag") return `[${word}]`;
  if (choices.length > 0) return `[${choices.map((choice) => `${word} ${choice}`).join(" | ")}]`;
  return `[${word} ${values[type] ?? type}${nullable ? "-or-none" : ""}]`;
}

/** A command's `usage`, without the trailing `[REQUEST id]`. */
export function usageLine(fields: readonly VerbField[]): string {
  return fields.map(usageOf).join(" ");
}

/** The usage and help text of each field. */
export function argumentFacts(fields: readonly VerbField[]): readonly ArgumentFacts[] {
  return fields.map((field) => ({
    usage: usageOf(field),
    help: field.nullable === true ? `${field.help}; NONE clears it` : field.help,
  }));
}
