/**
 * The write of a client in the node's thread (protocol/direct-writes.ts). It takes a place in its
 * connection's reply queue, so it is ordered with that connection's commands, and later reads see it.
 */
import { type Outcome, outcomeOf } from "../../machines/outcome.ts";
import { detached } from "../../machines/owner.ts";
import { responseOf } from "../../node/requests/request-operation.ts";
import { requestIdOf } from "../../node/requests/request-tags.ts";
import type { DirectAnswer } from "../../protocol/direct-writes.ts";
import { RespError } from "../../protocol/resp/resp-reply.ts";
import { type AnyRequest, holdsWork, type Verb } from "../../protocol/verbs/requests.ts";
import { verbs } from "../../protocol/verbs/verbs.ts";
import type { ServerContext } from "../server-context.ts";
import { errorTextOf, type RespConnection } from "./resp-connection.ts";

export function maybeWriteDirectly(
  client: RespConnection,
  { verb, request }: AnyRequest,
  requestId: string | undefined,
  answer: DirectAnswer,
): boolean {
  const { order, queue, context } = client;
  const { requests } = context.node;
  if (verbs[verb].kind !== "write" || !client.isCaughtUp) return false;
  if (requests.capacity.isTight || requests.idRoom.isTight) return false;
  let operation, id;
  try {
    id = requestIdOf({ requestId });
    const owner = holdsWork(verb, request) ? client.owner : detached;
    operation = requests.operation(verb, request, owner, { requestId });
  } catch {
    return false;
  }
  if (order.blocksWrite(operation.slot)) return false;
  context.counters.commandsProcessed++;
  order.write(operation.slot, queue.length);
  // The client's code must not run within a turn of the node.
  const tag = queue.expect(
    (outcome) => void Promise.resolve(answerOf(verb, outcome, context)).then(answer),
  );
  requests.submitOperation(operation, queue, tag, id);
  return true;
}

function answerOf(verb: Verb, outcome: Outcome, { node, counters }: ServerContext): object {
  try {
    return responseOf(verb, outcome, node.cluster.replicas);
  } catch (error) {
    const failed = outcomeOf(error);
    counters.errorsAnswered++;
    return new RespError(`${failed.code} ${errorTextOf(failed)}`);
  }
}
