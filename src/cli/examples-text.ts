/** The examples at the end of a help text. */

/** Each example is a command line without the program's name. */
export function examplesText(examples: readonly string[]): string {
  return ["\nExamples:", ...examples.map((example) => `  $ truba ${example}`)].join("\n");
}
