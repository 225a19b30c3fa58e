/** The error that ends a command: a message for standard error, and an exit code. */

/** The exit code for invalid arguments or options. */
export const badUsageExitCode = 2;
/** The exit code when no node responds or access is denied. */
export const noConnectionExitCode = 3;

export class CommandFailure extends Error {
  override readonly name = "CommandFailure";
  readonly exitCode: number;

  /** `text` is printed unchanged after the prefix `truba: `. */
  constructor(text: string, exitCode = 1) {
    super(text);
    this.exitCode = exitCode;
  }
}

export function badUsage(text: string): CommandFailure {
  return new CommandFailure(text, badUsageExitCode);
}
