/**
 * Parses a usage line, such as `key value [NX | XX] [REQUEST id]`, into the argument tree of
 * COMMAND DOCS. redis-cli builds its hints from that tree.
 *
 *     CAPITALS   a literal word; the lower-case words after it belong to it
 *     small      an argument
 *     [ … ]      optional
 *     a | b      one of them
 *     [a b ...]  repeated
 */

export interface UsageArgument {
  readonly name: string;
  readonly type: "key" | "string" | "pure-token" | "oneof" | "block";
  readonly token?: string;
  readonly optional: boolean;
  readonly multiple: boolean;
  readonly arguments?: readonly UsageArgument[];
}

/**
 * Parses a usage line, which must be well formed. A test parses every line in the command table.
 */
export function readUsage(usage: string): readonly UsageArgument[] {
  const reader = new UsageReader(
    usage
      .replaceAll(/[[\]|]/g, " $& ")
      .split(" ")
      .filter((word) => word !== ""),
  );
  return reader.alternatives();
}

class UsageReader {
  readonly #words: readonly string[];
  #at = 0;

  constructor(words: readonly string[]) {
    this.#words = words;
  }

  /** Parses up to the closing bracket or the end. Alternatives become one `oneof` argument. */
  alternatives(): readonly UsageArgument[] {
    const found = [this.#sequence()];
    while (this.#words[this.#at] === "|") {
      this.#at++;
      found.push(this.#sequence());
    }
    const first = found[0] ?? [];
    return found.length === 1
      ? first
      : [plain("alternative", "oneof", { arguments: found.map(oneOf) })];
  }

  #sequence(): readonly UsageArgument[] {
    const found: UsageArgument[] = [];
    for (;;) {
      const word = this.#words[this.#at];
      if (word === undefined || word === "|" || word === "]") return found;
      this.#at++;
      if (word === "[") this.#optional(found);
      else if (word === "...") repeat(found);
      else found.push(isToken(word) ? this.#token(word) : named(word));
    }
  }

  #optional(found: UsageArgument[]): void {
    const inside = oneOf(this.alternatives());
    if (this.#words[this.#at] !== "]")
      throw new Error(`unclosed [ in usage line: ${this.#words.join(" ")}`);
    this.#at++;
    const last = found.at(-1);
    // `key [key ...]` is a single repeated argument.
    if (inside.multiple && last !== undefined && last.name === inside.name)
      found[found.length - 1] = { ...last, multiple: true };
    else found.push({ ...inside, optional: true });
  }

  /** Parses an upper-case keyword and the lower-case arguments that follow it. */
  #token(token: string): UsageArgument {
    const inside: UsageArgument[] = [];
    for (;;) {
      const word = this.#words[this.#at];
      if (word === undefined || /[[\]|.]/.test(word) || isToken(word)) break;
      this.#at++;
      inside.push(named(word));
    }
    const name = token.toLowerCase();
    const [only] = inside;
    if (only === undefined) return plain(name, "pure-token", { token });
    return inside.length === 1
      ? { ...only, token }
      : plain(name, "block", { token, arguments: inside });
  }
}

function plain(
  name: string,
  type: UsageArgument["type"],
  more: Partial<UsageArgument> = {},
): UsageArgument {
  return { name, type, optional: false, multiple: false, ...more };
}

function named(word: string): UsageArgument {
  return plain(word, word === "key" ? "key" : "string");
}

function isToken(word: string): boolean {
  return /^[A-Z][A-Z-]*$/.test(word);
}

function oneOf(sequence: readonly UsageArgument[]): UsageArgument {
  const [only] = sequence;
  return sequence.length === 1 && only !== undefined
    ? only
    : plain("block", "block", { arguments: sequence });
}

/** `[name ...]` and `[task lease ...]`: the bracket's content repeats. */
function repeat(found: UsageArgument[]): void {
  const all = oneOf([...found]);
  found.splice(0, found.length, { ...all, multiple: true });
}
