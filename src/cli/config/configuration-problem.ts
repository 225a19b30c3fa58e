/** A configuration problem, with its location and remedy. */
import { suggestion } from "../../base/suggestion.ts";

export interface ConfigurationProblem {
  /** `truba.yaml:12`, `TRUBA_PARTITIONS` or `--partitions`. */
  readonly source: string;
  readonly text: string;
}

/** Formats the problems for display, one per line. */
export function problemsText(problems: readonly ConfigurationProblem[]): string {
  const head =
    problems.length === 1
      ? "The configuration has a problem:"
      : `The configuration has ${problems.length} problems:`;
  return [head, ...problems.map(({ source, text }) => `  ${source}: ${text}`)].join("\n");
}

/** Like {@link suggestion}, but a name such as `port` or `host` suggests an address option. */
export function optionSuggestion(given: string, known: readonly string[]): string {
  if (/(^|[-_])(port|host|bind|address)$/i.test(given)) {
    const wanted = /http/i.test(given) ? "http" : "listen";
    const option = known.find((one) => one.toLowerCase().endsWith(wanted));
    if (option !== undefined) return `; did you mean ${option}? It takes HOST:PORT`;
  }
  return suggestion(given, known);
}
