/** The requests of the console for retries and their dry runs. */
import { type RunRequests, isRunRefusal } from "../src/protocol/exhausted-runs.ts";
import type { NamedRun } from "../src/protocol/retry-preview.ts";
import { ResponseError } from "./http.ts";
import type { Preview, RetryChoice } from "./retry-choice.ts";
import { call } from "./verbs.ts";

export async function previewOf(
  run: NamedRun,
  choice: RetryChoice & { readonly cancel?: true },
): Promise<Preview> {
  if (choice.only?.length === 0) return "tick at least one call";
  try {
    return await call("workflow.dryrun", { ...requestOf(run, choice), cancel: choice.cancel });
  } catch (error) {
    if (error instanceof ResponseError && error.status < 500) return error.problem.detail;
    throw error;
  }
}

export function requestOf({ workflow, id }: NamedRun, { only, from, force }: RetryChoice) {
  return { workflow, id, from, force, only: only && JSON.stringify(only) };
}

export const runRequests: RunRequests = {
  send: (verb, request) => call(verb, request as never) as never,
  refusalIn: (error) =>
    error instanceof ResponseError && isRunRefusal(error.problem.code)
      ? error.problem.detail
      : undefined,
};
