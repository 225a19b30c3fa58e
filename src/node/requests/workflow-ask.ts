/** Asks a run: one write, and then a read that waits for the answer. */
import { TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import { type Random, randomUuid } from "../../base/random.ts";
import { type Outcome, done, errorOf, outcomeOf } from "../../machines/outcome.ts";
import {
  type NewQuestion,
  askOperation,
  checkedQuestion,
} from "../../machines/workflows/questions/ask-operation.ts";
import { slotOfRun } from "../../machines/workflows/run-row.ts";
import { checkedRequest } from "../../protocol/verbs/request-check.ts";
import type { RequestOf, ResponseOf } from "../../protocol/verbs/requests.ts";
import type { PartitionRoute } from "../routing/route.ts";

interface AskParts {
  readonly requestId: Buffer | undefined;
  readonly random: Random;
  routeOf(slot: number): PartitionRoute;
  settle(outcome: Outcome): void;
}

/** Returns a function that ends the wait. Throws TrubaError for a bad request. */
export function ask(given: RequestOf<"workflow.ask">, parts: AskParts): () => void {
  const request = checkedRequest("workflow.ask", given);
  const asked = checkedQuestion(request, parts.requestId?.toString() ?? randomUuid(parts.random));
  const route = parts.routeOf(slotOfRun(asked.id));
  // A request id that names the question needs no second row. Any other outlasts `workflow.forget`.
  const requestId = request.question === undefined ? undefined : parts.requestId;
  const written = new Promise<Outcome>((resolve) =>
    route.submit(askOperation(asked), { settle: (_, outcome) => resolve(outcome) }, 0, requestId),
  );
  const { waitMs = limits.waitMaxMs } = request;
  const givenUp = new AbortController();
  const { signal } = givenUp;
  void written
    .then((outcome) => answerTo(asked, outcome, route, { waitMs, signal }))
    .then(
      (response) => signal.aborted || parts.settle(Object.assign({ response }, done)),
      (error: unknown) => signal.aborted || parts.settle(outcomeOf(error)),
    );
  return () => givenUp.abort();
}

async function answerTo(
  asked: NewQuestion,
  outcome: Outcome,
  route: PartitionRoute,
  wait: { readonly waitMs: number; readonly signal: AbortSignal },
): Promise<ResponseOf<"workflow.ask">> {
  const { workflow, id, question, checksum } = asked;
  const query = { workflow, id, question, checksum };
  if (outcome.kind === "error") {
    if (outcome.code !== "MEMORYFULL" && outcome.code !== "DISKFULL") throw errorOf(outcome);
    // A full node must still serve the repeat of a question that it has.
    await route.query("answer", query, { signal: wait.signal }).catch((error: unknown) => {
      throw error instanceof TrubaError && error.code === "NOQUESTION" ? errorOf(outcome) : error;
    });
  }
  if (wait.waitMs === 0) return { question };
  try {
    return await route.query("answer", query, wait);
  } catch (cause) {
    if (!(cause instanceof TrubaError) || /^(RUNSTATE|REQUESTDONE)$/.test(cause.code)) throw cause;
    // The code of the read's error would say that nothing has happened.
    const text = `the question was asked, but the wait for its answer has failed (${cause.code}); ask again with the request id ${question}`;
    throw new TrubaError("UNKNOWNOUTCOME", text, { cause });
  }
}
