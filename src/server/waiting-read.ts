/** The command of a read that may wait. Like a pop that waits, it begins in its turn. */
import { assert } from "../base/assert.ts";
import { limits } from "../base/limits.ts";
import { done, outcomeOf } from "../machines/outcome.ts";
import { detached } from "../machines/owner.ts";
import type { TableVerb } from "../protocol/verbs.ts";
import type { CommandFacts, LogCommand, PreparedRequest } from "./command.ts";
import { writeResponse } from "./resp/response-writer.ts";
import type { VerbParser } from "./verb-call.ts";

export function waitingReadCommand(
  verb: TableVerb,
  facts: CommandFacts,
  parser: VerbParser,
): LogCommand {
  return {
    ...facts,
    kind: "log",
    takesRequestId: false,
    prepare(call, { context }) {
      const { requests } = context.node;
      try {
        const request = parser.parse(call);
        const begin: PreparedRequest["begin"] = (_requestId, sink, tag) => {
          const givenUp = new AbortController();
          const { signal } = givenUp;
          // No operation has an outcome here, so the response travels with a plain one.
          void requests.call(verb, request, { owner: detached, signal }).then(
            (response) => signal.aborted || sink.settle(tag, Object.assign({ response }, done)),
            (error: unknown) => signal.aborted || sink.settle(tag, outcomeOf(error)),
          );
          return () => givenUp.abort();
        };
        const answerMaxBytes = limits.takeMaxBytes + limits.valueMaxBytes;
        const scope = requests.slot(verb, request);
        const holdsWrites = (request["waitMs"] ?? 0) === 0;
        return { scope, waits: true, onlyReads: true, holdsWrites, answerMaxBytes, begin };
      } catch (error) {
        return outcomeOf(error);
      }
    },
    render(outcome, reply) {
      assert("response" in outcome, "a read that waited brings its response");
      writeResponse(outcome.response, reply);
    },
  };
}
