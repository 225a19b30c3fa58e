/** A failed command: one line on standard error for people, and an exit code for programs. */

/** The exit code of a command that was called in the wrong way. */
export const badUsageExitCode = 2;
/** No node answered, or access was refused. */
export const noConnectionExitCode = 3;

export class CommandFailure extends Error {
  override readonly name = "CommandFailure";
  readonly exitCode: number;

  /** `text` is printed as it stands, behind the program's name. */
  constructor(text: string, exitCode = 1) {
    super(text);
    this.exitCode = exitCode;
  }
}

export function badUsage(text: string): CommandFailure {
  return new CommandFailure(text, badUsageExitCode);
}
