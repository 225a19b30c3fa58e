/** Why a patch fails on a document. Plain data, to be sent, compared and shown. */
import type { Json } from "../base/json.ts";

/**
 * - `missing`: the target, or a part of the way to it, does not exist
 * - `not-container`: the way leads through a value that has no members or elements
 * - `bad-index`: a token is not an array index (RFC 6901 §4), or is `-` where an element must exist
 * - `out-of-range`: an index behind the end of its array
 * - `test-failed`: another value is there
 * - `into-itself`: a value is moved into its own child (RFC 6902 §4.4)
 * - `too-large`, `too-deep`: the document would go over its limits
 */
export type FailureReason =
  | "missing"
  | "not-container"
  | "bad-index"
  | "out-of-range"
  | "test-failed"
  | "into-itself"
  | "too-large"
  | "too-deep";

export interface PatchFailure {
  /** Which operation, from 0. */
  readonly operation: number;
  readonly op: string;
  /** The pointer at which it failed: of a move or copy this may be `from`. */
  readonly path: string;
  readonly reason: FailureReason;
  /** For people. */
  readonly text: string;
  /** For a failed test: the expected and the actual value. Long values are left out. */
  readonly expected?: Json;
  readonly actual?: Json;
}
