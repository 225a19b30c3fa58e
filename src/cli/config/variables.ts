/**
 * Substitutes environment variables in the configuration, using Docker Compose syntax. Unlike in
 * Compose, a missing variable is an error, and other dollar signs are kept, because passwords and
 * URLs contain them.
 */

type Environment = Readonly<Record<string, string | undefined>>;

/** `${…}`, or `$NAME` as a word in capitals. A second `$` before either makes it literal. */
const reference = /\$?\$\{[^{}]*\}?|(?<![\w$])\$?\$[A-Z_][A-Z\d_]*(?![\w$])/g;
const forms = /^\$(?:(\w+)|\{([A-Za-z_]\w*)(?:(:?[-?])([^{}]*))?\})$/;

export class Variables {
  /** The names of the variables referenced so far. */
  readonly used = new Set<string>();
  readonly #environment: Environment;

  constructor(environment: Environment) {
    this.#environment = environment;
  }

  /** Substitutes the variables in a text. A problem completes "it …" and never shows a value. */
  substitute(written: string): { readonly text: string } | { readonly problem: string } {
    const problems: string[] = [];
    const text = written.replaceAll(reference, (found) => {
      if (found.startsWith("$$")) return found.slice(1);
      const [, bare, name = bare, operator = ":?", fallback = ""] = forms.exec(found) ?? [];
      if (name === undefined) {
        problems.push("has a ${ that is neither ${NAME} nor ${NAME:-DEFAULT}");
        return "";
      }
      this.used.add(name);
      const value = Object.hasOwn(this.#environment, name) ? this.#environment[name] : undefined;
      if (value !== undefined && (value !== "" || !operator.startsWith(":"))) return value;
      if (operator.endsWith("?"))
        problems.push(`needs the variable ${name}, which is ${value === "" ? "empty" : "not set"}`);
      return fallback;
    });
    if (problems.length === 0) return { text };
    return { problem: `${problems.join(", and ")}; write $$ for a literal $` };
  }
}
