/** The progress of `truba recover`: a bar on a terminal, and otherwise a line from time to time. */
import { limits } from "../../../base/limits.ts";
import type { RecoveryStep } from "../../../node/backup/recovery-progress.ts";
import { ProgressLine, type TextSink, cellText } from "../../output.ts";

const mebibyte = 1_048_576;

export class RecoverProgress {
  readonly #sink: TextSink;
  readonly #nowMs: () => number;
  #phase = "";
  #line: ProgressLine | undefined;
  #shownMs = 0;

  constructor(sink: TextSink, nowMs: () => number = () => performance.now()) {
    this.#sink = sink;
    this.#nowMs = nowMs;
  }

  readonly update = ({ phase, bytes, totalBytes }: RecoveryStep): void => {
    if (phase !== this.#phase) this.#begin(phase, totalBytes);
    const mebibytes = Math.floor(bytes / mebibyte);
    this.#line?.update(totalBytes > 0 ? bytes : mebibytes, totalBytes);
    if (this.#sink.isTTY === true) return;
    if (this.#nowMs() - this.#shownMs < limits.recoverProgressEveryMs) return;
    const percent = Math.min(100, Math.floor((100 * bytes) / totalBytes));
    this.#print(`${phase}: ${cellText(mebibytes)} MiB${totalBytes > 0 ? `, ${percent} %` : ""}`);
  };

  /** Removes the bar until the next phase. */
  finish(): void {
    this.#line?.finish();
    this.#line = undefined;
  }

  #begin(phase: string, totalBytes: number): void {
    this.finish();
    this.#phase = phase;
    const label = cellText(totalBytes > 0 ? phase : `${phase}, MiB:`);
    if (this.#sink.isTTY === true) this.#line = new ProgressLine(label, this.#sink, this.#nowMs);
    else this.#print(phase);
  }

  #print(text: string): void {
    this.#shownMs = this.#nowMs();
    this.#sink.write(`${cellText(text)}\n`);
  }
}
