/** A program that uses the built library, as a real process. */
import { setTimeout as sleep } from "node:timers/promises";
import { Deadline } from "../durations.ts";
import { RunningProcess } from "./program.ts";

export class Program extends RunningProcess {
  /** Standard output and standard error, in the order of arrival. */
  text = "";

  /** `args` are the arguments for Node. `prefix` is a command that wraps it. */
  constructor(args: readonly string[], directory: string, prefix: readonly string[] = []) {
    super([process.execPath, ...args], { directory, prefix, input: "" });
    for (const stream of [this.child.stdout, this.child.stderr])
      stream.on("data", (text: string) => (this.text += text));
  }

  /** Waits for the pattern in the output. Returns false if the process exits or time runs out. */
  async says(pattern: RegExp, forMs = 30_000): Promise<boolean> {
    using deadline = new Deadline(forMs);
    while (!pattern.test(this.text)) {
      if (this.child.exitCode !== null || deadline.isOver) return false;
      await sleep(10);
    }
    return true;
  }

  /** Returns the first capture group of each match in the output. */
  said(pattern: RegExp): string[] {
    return [...this.text.matchAll(pattern)].map((match) => match[1] ?? "");
  }
}
