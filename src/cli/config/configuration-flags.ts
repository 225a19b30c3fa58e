/** Turns the option table into command-line flags. */
import { Option as Flag } from "@commander-js/extra-typings";
import { type ConfigurationProblem, optionSuggestion } from "./configuration-problem.ts";
import { environmentNameOf, keyOf, type OptionName, optionNames, options } from "./options.ts";

/** One flag per option. Defaults appear only in the help, so they cannot override other sources. */
export function configurationFlags(): Flag[] {
  return optionNames.map((name) => {
    const { argument, default: standard, help, advanced } = options[name];
    const form = argument === undefined ? `--${keyOf(name)}` : `--${keyOf(name)} <${argument}>`;
    const shownDefault =
      standard === undefined || argument === undefined ? "" : `default: ${standard}; `;
    const flag = new Flag(form, `${help} (${shownDefault}${environmentNameOf(name)})`);
    return advanced ? flag.helpGroup("Advanced options:") : flag;
  });
}

/** Converts commander's `opts()` to text by option name. Ignores other flags, such as `--json`. */
export function flagTexts(given: Readonly<Record<string, unknown>>): Map<OptionName, string> {
  const texts = new Map<OptionName, string>();
  for (const name of optionNames) {
    const value = Object.hasOwn(given, name) ? given[name] : undefined;
    if (value === undefined) continue;
    // Only strings and booleans are valid. Anything else becomes empty text, which is rejected.
    texts.set(name, typeof value === "string" || typeof value === "boolean" ? String(value) : "");
  }
  return texts;
}

/** Turns arguments unknown to commander into problems, to be reported with all the others. */
export function unknownArgumentProblems(unplaced: readonly string[]): ConfigurationProblem[] {
  const known = optionNames.map((name) => `--${keyOf(name)}`);
  const problems: ConfigurationProblem[] = [];
  let afterUnknown = false;
  for (const argument of unplaced) {
    const flag = argument.startsWith("-") && argument !== "-";
    const name = argument.replace(/=.*/s, "");
    if (flag)
      problems.push({ source: name, text: `unknown option${optionSuggestion(name, known)}` });
    // The argument after an unknown option is most likely its value.
    else if (!afterUnknown) problems.push({ source: argument, text: "unexpected argument" });
    afterUnknown = flag && name === argument;
  }
  return problems;
}
