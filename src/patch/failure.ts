/**
 * Describes why a patch failed on a document, as plain data that can be sent, compared and shown.
 */
import type { Json } from "../base/json.ts";

/**
 * - `missing`: the target, or one of its ancestors, does not exist
 * - `not-container`: the path leads through a value that is neither an object nor an array
 * - `bad-index`: a token is not an array index (RFC 6901 §4), or is `-` where an element must exist
 * - `out-of-range`: an index is past the end of its array
 * - `test-failed`: a `test` operation found a different value
 * - `into-itself`: a value is moved into its own child (RFC 6902 §4.4)
 * - `too-large`, `too-deep`: the document would exceed its limits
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
  /** The zero-based index of the operation that failed. */
  readonly operation: number;
  readonly op: string;
  /** The pointer at which the operation failed. For a move or copy, this may be its `from`. */
  readonly path: string;
  readonly reason: FailureReason;
  /** A human-readable description. */
  readonly text: string;
  /** For a failed test: the expected and the actual value. Long values are left out. */
  readonly expected?: Json;
  readonly actual?: Json;
}
