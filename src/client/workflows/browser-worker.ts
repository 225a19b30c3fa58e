/** Replaces `worker.ts` in the bundles for browsers (scripts/build/bundle.mjs). */
import { TrubaError } from "../../base/errors.ts";

function notInBrowsers(): never {
  throw new TrubaError("NOTSUPPORTED", "the code of a workflow runs in Node, not in a browser");
}

export { notInBrowsers as checkRuns, notInBrowsers as startWorker };
