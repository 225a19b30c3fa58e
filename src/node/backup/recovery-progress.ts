/** Measures the phases of a recovery in bytes. */

export interface RecoveryStep {
  readonly phase: string;
  readonly bytes: number;
  /** An estimate, or 0 if there is none. */
  readonly totalBytes: number;
}

export class Progress {
  readonly #onStep: ((step: RecoveryStep) => void) | undefined;
  #step: RecoveryStep = { phase: "", bytes: 0, totalBytes: 0 };

  constructor(onStep: ((step: RecoveryStep) => void) | undefined) {
    this.#onStep = onStep;
  }

  begin(phase: string, totalBytes = 0): void {
    this.#step = { phase, bytes: 0, totalBytes };
    this.#add(0);
  }

  /** Reads are the measure of a phase without a total. */
  readonly read = (bytes: number): void => this.#add(this.#step.totalBytes === 0 ? bytes : 0);

  async *counted(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
    for await (const chunk of chunks) {
      yield chunk;
      this.#add(chunk.length);
    }
  }

  #add(bytes: number): void {
    this.#step = { ...this.#step, bytes: this.#step.bytes + bytes };
    this.#onStep?.(this.#step);
  }
}
