/** The refusal of a recovery that would go on with other options. */
import { type ErrorCode, TrubaError } from "../../base/errors.ts";

/** The partitions to give up, or the path of a source to leave out. */
type Remedy = { readonly emptyPartitions: readonly number[] } | { readonly without: string };

export class RecoveryRefusal extends TrubaError {
  readonly remedy: Remedy;

  constructor(code: ErrorCode, text: string, remedy: Remedy) {
    super(code, text);
    this.remedy = remedy;
  }
}
