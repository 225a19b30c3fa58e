/**
 * The sections of truba.yaml, which have no flags or variables: tokens, session kinds and queue
 * handlers. Problems name their line and never show a value that may be a secret.
 */
import { errorText } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import { shown } from "../../base/shown-value.ts";
import { suggestion } from "../../base/suggestion.ts";
import { kindDefaults, kindNumberMax, type KindSettings } from "../../machines/sessions/kinds.ts";
import { checkQueueName } from "../../protocol/text-formats.ts";
import { roles, type TokenSettings } from "../../server/access.ts";
import type { FileNode, FileSetting } from "./configuration-file.ts";
import type { ConfigurationProblem } from "./configuration-problem.ts";
import { type ConfiguredHandler, handlerParts, HandlerReader } from "./handler-settings.ts";
import type { NamedFiles } from "./named-files.ts";
import {
  choice,
  duration,
  listedName,
  invalidReason,
  sha256,
  size,
  type ValueKind,
  wholeNumberKind,
} from "./value-kinds.ts";

export interface Sections {
  readonly tokens: readonly TokenSettings[];
  /** `undefined`: the section is absent, and the cluster's kinds stay unchanged. */
  readonly sessions: readonly KindSettings[] | undefined;
  /** The HTTP handlers of session kinds and queues. */
  readonly handlers: readonly ConfiguredHandler[];
}

/** The names of the sections in the file. */
export const sectionNames = ["tokens", "sessions", "queues"] as const;

/** One setting of an entry: its allowed values and its default. */
interface Part<Value> extends ValueKind<Value> {
  /** `undefined` if the setting is required. */
  readonly default?: Value;
  /** Whether error messages must omit the value. */
  readonly hidden?: boolean;
}

type Parts = Readonly<Record<string, Part<unknown>>>;

/** The parsed values of an entry. */
type SectionValues<P extends Parts> = {
  readonly [Name in keyof P]: P[Name] extends Part<infer Value> ? Value : never;
};

const tokenParts = {
  name: listedName({ maxBytes: limits.nameMaxBytes }),
  role: choice(roles),
  // A secret pasted in place of its hash must not reach a log.
  sha256: { ...sha256(), hidden: true },
} as const;

const kindName = listedName({ maxBytes: limits.kindNameMaxBytes });

const delayKind = duration({ minMs: 0, maxMs: limits.delayMaxMs });

const kindParts = {
  number: wholeNumberKind({ min: 1, max: kindNumberMax }),
  delay: { ...delayKind, default: kindDefaults.delayMs },
  spread: { ...delayKind, default: kindDefaults.spreadMs },
  repeats: {
    ...wholeNumberKind({ min: 0, max: limits.deliveriesMaxCount }),
    default: kindDefaults.maxRepeats,
  },
  length: {
    ...size({ min: 1, max: limits.sessionMaxBytes }),
    default: kindDefaults.maxBytes,
  },
  silence: {
    ...duration({ minMs: limits.silenceMinMs, maxMs: limits.delayMaxMs }),
    default: kindDefaults.silenceMs,
  },
  ...handlerParts,
} as const;

/** A queue's other settings belong to the program that creates it. */
const queueParts = { ...handlerParts, delay: { ...delayKind, default: 1_000 } } as const;

/** Reads the file's sections and adds their problems to those of `files`. */
export function readSections(settings: readonly FileSetting[], files: NamedFiles): Sections {
  const reader = new SectionReader(files);
  let tokens: readonly TokenSettings[] = [];
  let sessions: readonly KindSettings[] | undefined;
  for (const { key, value } of settings) {
    if (key === "tokens") tokens = reader.tokens(value);
    else if (key === "sessions") sessions = reader.sessions(value);
    else if (key === "queues") reader.queues(value);
  }
  return { tokens, sessions, handlers: reader.handlers };
}

class SectionReader {
  readonly handlers: ConfiguredHandler[] = [];
  /** The location where each unique value was first used, for reporting duplicates. */
  readonly #firstUses = new Map<string, string>();
  readonly #handlerReader: HandlerReader;
  readonly #problems: ConfigurationProblem[];

  constructor(files: NamedFiles) {
    this.#handlerReader = new HandlerReader(files);
    this.#problems = files.problems;
  }

  tokens(section: FileNode): readonly TokenSettings[] {
    if (isEmpty(section)) return [];
    if (section.kind !== "list") {
      this.#reject(section, "tokens must be a list of entries with name, role and sha256");
      return [];
    }
    this.#checkCount(section, section.items, "tokens", limits.tokensMaxCount);
    const tokens: TokenSettings[] = [];
    this.#firstUses.clear();
    for (const item of section.items) {
      if (item.kind !== "map") {
        this.#reject(item, "a token must have a name, a role and a sha256");
        continue;
      }
      const token = this.#entry("the token", item, tokenParts);
      if (token === undefined) continue;
      this.#checkUnique(item.source, `the name ${token.name}`, "token");
      this.#checkUnique(item.source, `the sha256 of ${token.name}`, "token", token.sha256);
      tokens.push(token);
    }
    return tokens;
  }

  sessions(section: FileNode): readonly KindSettings[] {
    if (isEmpty(section)) return [];
    if (section.kind !== "map") {
      this.#reject(section, "sessions must map each kind's name to its settings");
      return [];
    }
    this.#checkCount(section, section.settings, "session kinds", limits.kindsMaxCount);
    const kinds: KindSettings[] = [];
    this.#firstUses.clear();
    for (const { key, value, source } of section.settings) {
      const title = `the kind ${shown(key)}`;
      // Parsing trims values, but a name must be valid exactly as written.
      if (kindName.parse(key) !== key) {
        this.#problems.push({ source, text: `${title} must have a name of ${kindName.range}` });
      }
      if (value.kind !== "map") {
        this.#reject(value, `${title} must have settings, including at least "number"`);
        continue;
      }
      const kind = this.#entry(title, value, kindParts);
      if (kind === undefined) continue;
      this.#checkUnique(source, `the number ${kind.number}`, "kind");
      kinds.push({
        name: key,
        number: kind.number,
        delayMs: kind.delay,
        spreadMs: kind.spread,
        maxRepeats: kind.repeats,
        maxBytes: kind.length,
        silenceMs: kind.silence,
      });
      const handler = this.#handlerReader.read({ title, settings: value.settings, values: kind });
      if (handler !== undefined)
        this.handlers.push({
          ...handler,
          source: "kind",
          name: key,
          silenceMs: kind.silence,
          maxRepeats: kind.repeats,
        });
    }
    return kinds;
  }

  queues(section: FileNode): void {
    if (isEmpty(section)) return;
    if (section.kind !== "map") {
      this.#reject(section, "queues must map each queue's name to its handler settings");
      return;
    }
    for (const { key, value, source } of section.settings) {
      const title = `the queue ${shown(key)}`;
      try {
        checkQueueName("the name of a queue", key);
      } catch (error) {
        this.#problems.push({ source, text: errorText(error) });
      }
      if (value.kind !== "map" || !value.settings.some((setting) => setting.key === "handler")) {
        this.#reject(value, `${title} must have handler: URL`);
        continue;
      }
      const values = this.#entry(title, value, queueParts);
      const handler =
        values && this.#handlerReader.read({ title, settings: value.settings, values });
      if (handler !== undefined) this.handlers.push({ ...handler, source: "queue", name: key });
    }
  }

  /** Parses one entry of a section. Returns `undefined` if it has any problem. */
  #entry<P extends Parts>(
    title: string,
    map: FileNode & { kind: "map" },
    parts: P,
  ): SectionValues<P> | undefined {
    const before = this.#problems.length;
    const values = new Map<string, unknown>();
    for (const { key, value, source } of map.settings) {
      const part = Object.hasOwn(parts, key) ? parts[key] : undefined;
      if (part === undefined) {
        const hint = suggestion(key, Object.keys(parts));
        this.#problems.push({ source, text: `${title} has no setting ${shown(key)}${hint}` });
        continue;
      }
      const parsed = value.kind === "plain" ? part.parse(value.text) : undefined;
      if (parsed === undefined)
        this.#reject(value, `${key} of ${title} ${invalidValueText(value, part)}`);
      // An invalid setting is not also reported as missing.
      values.set(key, parsed);
    }
    for (const [name, part] of Object.entries(parts)) {
      if (values.has(name)) continue;
      if (part.default === undefined)
        this.#reject(map, `${title} has no ${name}; it must be ${part.range}`);
      values.set(name, part.default);
    }
    return this.#problems.length === before
      ? (Object.fromEntries(values) as SectionValues<P>)
      : undefined;
  }

  #checkCount(section: FileNode, { length }: readonly unknown[], of: string, max: number): void {
    if (length > max) this.#reject(section, `there are ${length} ${of}; the limit is ${max}`);
  }

  #reject({ source }: FileNode, text: string): void {
    this.#problems.push({ source, text });
  }

  #checkUnique(source: string, title: string, whose: string, what = title): void {
    const other = this.#firstUses.get(what);
    if (other === undefined) this.#firstUses.set(what, source);
    else
      this.#problems.push({
        source,
        text: `${title} is already used by another ${whose}, at ${other}`,
      });
  }
}

function isEmpty(section: FileNode): boolean {
  return section.kind === "plain" && section.text === "";
}

/** Builds `is "x"; it must be …`, omitting the value if it is hidden. */
export function invalidValueText(value: FileNode, part: Part<unknown>): string {
  if (value.kind !== "plain")
    return `is ${value.kind === "other" ? "an alias" : `a ${value.kind}`}; it must be ${part.range}`;
  const why = invalidReason(part, value.text, value.written);
  if (value.text === "") return `is empty; it ${why}`;
  return part.hidden === true ? `is invalid; it ${why}` : `is ${shown(value.written)}; it ${why}`;
}
