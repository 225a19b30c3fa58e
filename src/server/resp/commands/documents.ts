/**
 * DOC.*: the document verbs, and DOC.WATCH. Changes start on arrival, so those of one turn share a
 * sync. A read, or a change with a request id, waits for the connection's earlier requests and
 * delays its later ones.
 */
import { TrubaError } from "../../../base/errors.ts";
import { type ErrorOutcome, errorOf, outcomeOf } from "../../../machines/outcome.ts";
import { detached } from "../../../machines/owner.ts";
import { documentVerbNames, documentVerbs } from "../../../protocol/verbs/document-verbs.ts";
import type { Rejection } from "../../../protocol/documents.ts";
import { rejectionLine } from "../../../protocol/resp/error-details.ts";
import type { DocumentVerb } from "../../../protocol/verbs/requests.ts";
import type { VerbFacts, VerbField } from "../../../protocol/verbs/verb-facts.ts";
import type { Command, ControlCommand, PlainCommand } from "../command.ts";
import { unconfirmedWrite, unfinishedRead } from "../reply-deadline.ts";
import { writeDocumentAnswer } from "../response-writer.ts";
import type { RespClient, WriteReply } from "../resp-client.ts";
import { type ParsedRequest, VerbParser, textIn } from "../verb-call.ts";
import { argumentFacts, commandFacts, usageLine } from "../verb-command.ts";
import { checkResp3 } from "./subscriptions.ts";

function documentCommand(verb: DocumentVerb): ControlCommand {
  const facts: VerbFacts = documentVerbs[verb];
  const base = commandFacts(verb, facts);
  const parser = new VerbParser(base.name, facts.fields);
  return {
    ...base,
    kind: "control",
    flags: [...base.flags, "no_multi"],
    control(call, client) {
      const request = parser.parse(call);
      const work = (): Promise<WriteReply> => run(verb, request, client);
      const waits = "untilFinal" in request || "waitMs" in request;
      const isRead = facts.kind === "read";
      if (!isRead && client.maybeRefuseWrite(!waits && !("requestId" in request))) return;
      const overdue = waits ? undefined : isRead ? unfinishedRead : unconfirmedWrite;
      // Later changes must not overtake a read, or the lookup of a request id.
      if (isRead || "requestId" in request || client.hasTurns) client.answerInTurn(work, overdue);
      else client.answerLater(work(), overdue);
    },
  };
}

async function run(
  verb: DocumentVerb,
  request: ParsedRequest,
  client: RespClient,
): Promise<WriteReply> {
  const context = { owner: detached, signal: client.gone, isRemote: true };
  try {
    const response = await client.context.node.requests.call(verb, request, context);
    return (reply) => writeDocumentAnswer(response, reply);
  } catch (error) {
    throw errorOf(documentFailure(error));
  }
}

/** For a failed patch, machine-readable fields precede the text: `operation op reason "path"`. */
function documentFailure(error: unknown): ErrorOutcome {
  const failed = outcomeOf(error);
  const cause: unknown = error instanceof TrubaError ? error.cause : undefined;
  if (failed.code !== "PATCHFAILED" || typeof cause !== "object" || cause === null) return failed;
  return { ...failed, text: rejectionLine(cause as Rejection, failed.text) };
}

const watchFields: readonly VerbField[] = [
  { name: "document", type: "document", help: "name of the document" },
];
const watchParser = new VerbParser("DOC.WATCH", watchFields);

/** The watch opens in request order, so no event is pushed before the reply with its id. */
const watch: PlainCommand = {
  kind: "plain",
  name: "DOC.WATCH",
  arity: 2,
  flags: ["pubsub", "noscript", "no_multi"],
  role: "read",
  group: "documents",
  since: "0.3.0",
  usage: usageLine(watchFields),
  arguments: argumentFacts(watchFields),
  help: "Pushes a document's changes as `>3 truba.document id event`. It sends a snapshot first, and another whenever the client falls behind. The last push is `>4 truba.ended id code text`. SUBSCRIPTION.CLOSE ends it. RESP3 only.",
  answer: "the id of the subscription on this connection, a number",
  keys: [0, 0, 0],
  run(call, client, reply) {
    checkResp3("DOC.WATCH", reply);
    const document = textIn(watchParser.parse(call), "document");
    const { documents } = client.context.node;
    reply.integer(client.subscriptions.watch((listener) => documents.watch(document, listener)));
  },
};

export const documentCommands: readonly Command[] = [
  ...documentVerbNames.map(documentCommand),
  watch,
];
