/** What the start, the reads and the scrub have found out about the condition of one value file. */
export class FileHealth {
  #checkedAtMs: number;
  #isIncomplete = false;
  #refusal: Error | undefined;
  #isSuspect = false;
  #hasFailed = false;
  #isRepairable = false;

  constructor(checkedAtMs: number) {
    this.#checkedAtMs = checkedAtMs;
  }

  /** The wall-clock time of the last scrub, or of the file's creation. Only this is stored. */
  get checkedAtMs(): number {
    return this.#checkedAtMs;
  }

  /** Whether the start found it missing, with a wrong size, or as a pack without an index. */
  get isIncomplete(): boolean {
    return this.#isIncomplete;
  }

  /** Whether the scrub should read the file at once. */
  get isSuspect(): boolean {
    return this.#isSuspect;
  }

  /** Whether any read has failed, even of a value that has died since. */
  get hasFailed(): boolean {
    return this.#hasFailed;
  }

  /** Whether another replica has supplied a failed value, so that a copy would be better. */
  get isRepairable(): boolean {
    return this.#isRepairable;
  }

  /** With a `refusal`, no row may refer to the file. */
  markIncomplete(refusal?: Error): void {
    this.#isIncomplete = true;
    this.#refusal = refusal;
    // The scrub takes it first, and so repairs it from other replicas.
    this.#checkedAtMs = 0;
  }

  throwIfRefused(): void {
    if (this.#refusal !== undefined) throw this.#refusal;
  }

  markSuspect(): void {
    this.#isSuspect = true;
  }

  markFailed(): void {
    this.#hasFailed = true;
  }

  markRepairable(): void {
    this.#isRepairable = true;
  }

  beginScrub(): void {
    this.#isSuspect = false;
  }

  endScrub(wallMs: number): void {
    this.#checkedAtMs = wallMs;
  }
}
