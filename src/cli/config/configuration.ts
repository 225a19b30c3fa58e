/**
 * Loads a node's configuration from defaults, file, environment and flags, in increasing order of
 * precedence, and checks it against the option table. One pass finds all problems and their
 * locations; invalid input never throws.
 */
import { bareText } from "../../base/files/user-text.ts";
import type { TlsFiles } from "../../base/network/node-tls.ts";
import { shown } from "../../base/shown-value.ts";
import { suggestion } from "../../base/suggestion.ts";
import { addressText } from "../../base/network/addresses.ts";
import { readPostgresAddress } from "../../postgres/address.ts";
import type { PostgresOptions } from "../../postgres/primary.ts";
import { isLoopback } from "../../server/access.ts";
import { archiveProblems } from "./archive-options.ts";
import {
  type ConfigurationFiles,
  type FileNode,
  type FileSetting,
  readConfigurationFile,
  systemConfigurationFiles,
} from "./configuration-file.ts";
import { flagTexts, unknownArgumentProblems } from "./configuration-flags.ts";
import {
  type ConfigurationProblem,
  optionSuggestion,
  problemsText,
} from "./configuration-problem.ts";
import {
  type Sections,
  readSections,
  sectionNames,
  invalidValueText,
} from "./configuration-sections.ts";
import { type NamedFile, NamedFiles } from "./named-files.ts";
import {
  type OptionValues,
  type OptionName,
  documentKeyOf,
  environmentNameOf,
  keyOf,
  optionNames,
  options,
} from "./options.ts";
import { passwordReader } from "./password-file.ts";
import { tokenVariable } from "../connection-options.ts";
import { addressVariable } from "../connection-flags.ts";
import { readSecrets } from "./secret.ts";
import { type ValueKind, invalidReason } from "./value-kinds.ts";
import { Variables } from "./variables.ts";

/** The exit code for an invalid configuration. */
export const badConfigurationExitCode = 2;

const defaultFile = "truba.yaml";

/**
 * Kubernetes and Docker set these variables in every container for a service named `truba` or
 * `truba-…`. They are not options.
 */
const serviceVariable =
  /^TRUBA_(\w+_)?(SERVICE_HOST|SERVICE_PORT(_\w+)?|PORT(_\d+_(TCP|UDP|SCTP)(_(PROTO|PORT|ADDR))?)?)$/;

function isServiceVariable(variable: string, text: string): boolean {
  const isLink = variable.endsWith("PORT") && !/_(SERVICE|TCP|UDP|SCTP)_PORT$/.test(variable);
  // A TRUBA_PORT set by hand is a number, not a URL.
  return serviceVariable.test(variable) && (!isLink || text.includes("://"));
}

export interface ConfigurationSources {
  /** Commander's `opts()`. */
  readonly flags: Readonly<Record<string, unknown>>;
  /** Arguments that commander did not know. */
  readonly unplaced?: readonly string[];
  readonly environment: Readonly<Record<string, string | undefined>>;
  readonly files: ConfigurationFiles;
  /** Whether a node is to run with it. Other commands may take the archive from an argument. */
  readonly isForNode?: boolean;
}

export interface LoadedConfiguration {
  /** `undefined` if there are any problems. */
  readonly values: OptionValues | undefined;
  /** Settings that only the file can hold. */
  readonly sections: Sections;
  /** `undefined` if TLS is disabled. */
  readonly tls: TlsFiles | undefined;
  /** The secret presented to document peers, if any. */
  readonly peerToken: string | undefined;
  /** The secrets of `--peer-token-file`. The first is presented to peers, and all are accepted. */
  readonly clusterSecrets: readonly string[];
  /** `undefined` if the node uses the built-in log. */
  readonly postgres: PostgresOptions | undefined;
  /** Ordered by source (file, environment, flags); conflicts between options come last. */
  readonly problems: readonly ConfigurationProblem[];
  /** Each value's source: `default`, `truba.yaml:12`, `TRUBA_PARTITIONS`, `--partitions`. */
  readonly sources: ReadonlyMap<OptionName, string>;
}

/** Loads this process's configuration. If it has problems, prints them and sets the exit code. */
export function processConfiguration(
  flags: ConfigurationSources["flags"],
  rest: Pick<ConfigurationSources, "unplaced" | "isForNode"> = {},
): LoadedConfiguration {
  const files = systemConfigurationFiles;
  const loaded = loadConfiguration({ ...rest, flags, environment: process.env, files });
  if (loaded.values !== undefined) return loaded;
  process.exitCode = badConfigurationExitCode;
  // With `--json`, the problems are part of the command's output instead.
  if (flags["json"] !== true) process.stderr.write(`${problemsText(loaded.problems)}\n`);
  return loaded;
}

/** Reads all sources. Bad input never throws. */
export function loadConfiguration(given: ConfigurationSources): LoadedConfiguration {
  const layers = new Layers();
  const flags = flagTexts(given.flags);
  for (const name of optionNames) {
    const text = options[name].default;
    if (text !== undefined) layers.set(name, text, "default");
  }
  const configuredFile = flags.get("config") ?? given.environment[environmentNameOf("config")];
  const variables = new Variables(given.environment);
  const files = new NamedFiles(given.files, layers.problems, variables);
  const file = readFile(layers, given.files, configuredFile, variables);
  const sections = readSections(file.sections, files);
  explainBy(file.blanks ?? [], layers);
  readEnvironment(layers, given.environment, variables.used);
  checkLogFlag(layers, flags.get("log"));
  for (const [name, text] of flags) layers.set(name, text, `--${keyOf(name)}`);
  layers.problems.push(...unknownArgumentProblems(given.unplaced ?? []));
  checkExposure(layers, sections);
  if (given.isForNode === true) checkLogIsSet(layers);
  if (given.isForNode === true && layers.isValid("archive"))
    layers.problems.push(...archiveProblems(layers.all(), layers.sources));
  return {
    sections,
    tls: loadTls(layers, files),
    peerToken: files.secret(layers.file("documentPeerTokenFile")),
    clusterSecrets: files.secret(layers.file("peerTokenFile"), readSecrets)?.split("\n") ?? [],
    postgres: loadPostgres(layers, files),
    // Last, because reading the files may add problems.
    values: layers.problems.length === 0 ? layers.all() : undefined,
    problems: layers.problems,
    sources: layers.sources,
  };
}

type FileOption = Extract<OptionName, `tls${string}` | `${string}File`>;

/** The values gathered so far; a later source overrides an earlier one. */
class Layers {
  readonly problems: ConfigurationProblem[] = [];
  readonly sources = new Map<OptionName, string>();
  readonly #values = new Map<OptionName, unknown>();
  readonly #written = new Map<OptionName, string>();
  readonly #invalid = new Set<OptionName>();

  /** Sets an option or records a problem. `key` and `written` are spelled as in the source. */
  set(name: OptionName, text: string, source: string, key = keyOf(name), written = text): void {
    const kind = options[name];
    const parsed = kind.parse(text);
    if (parsed === undefined) {
      this.#invalid.add(name);
      const value = text === "" ? "empty" : shown(written);
      const subject = kind.hidden === true && text !== "" ? key : `${key} is ${value}; it`;
      this.problems.push({ source, text: `${subject} ${invalidReason(kind, text, written)}` });
      return;
    }
    this.#values.set(name, parsed);
    this.sources.set(name, source);
    if (written === text) this.#written.delete(name);
    else this.#written.set(name, written);
  }

  /** Whether no source gave an invalid value for the option. */
  isValid(name: OptionName): boolean {
    return !this.#invalid.has(name);
  }

  /** The file that an option names, and where the option was set; `undefined` if it is unset. */
  file(name: FileOption): NamedFile | undefined {
    const path = this.all()[name];
    const source = this.sources.get(name) ?? keyOf(name);
    return path === undefined ? undefined : { path, source, written: this.#written.get(name) };
  }

  /** Every option of the table, as parsed by its kind. */
  all(): OptionValues {
    const values = optionNames.map((name) => [name, this.#values.get(name)]);
    return Object.fromEntries(values) as OptionValues;
  }
}

/** Applies the options that the file sets, and returns its sections. */
function readFile(
  layers: Layers,
  files: ConfigurationFiles,
  configured: string | undefined,
  variables: Variables,
): { sections: readonly FileSetting[]; blanks?: readonly ConfigurationProblem[] | undefined } {
  // The option's own check reports an invalid path.
  if (configured !== undefined && options.config.parse(configured) === undefined)
    return { sections: [] };
  const path = configured ?? defaultFile;
  const { settings, problems, blanks } = readConfigurationFile(files, path, {
    required: configured !== undefined,
    variables,
  });
  layers.problems.push(...problems);
  const sections: FileSetting[] = [];
  const reader = new FileReader(layers);
  for (const setting of settings) {
    if (sectionNames.some((section) => section === setting.key)) sections.push(setting);
    else if (setting.key === documentSection) reader.readDocuments(setting);
    else reader.read(setting);
  }
  return { sections, blanks };
}

/** A hidden blank explains the problems of its own line, and may explain those of others. */
function explainBy(blanks: readonly ConfigurationProblem[], { problems }: Layers): void {
  if (problems.length === 0) return;
  const lines = new Set(blanks.map(({ source }) => source));
  const others = problems.splice(0).filter(({ source }) => !lines.has(source));
  for (const problem of [...blanks, ...others]) problems.push(problem);
}

const documentSection = "documents";

/** Option names by their key in the file. */
const fileNames = new Map(
  optionNames.filter((name) => options[name].inFile !== false).map((name) => [keyOf(name), name]),
);

/** Option names by their key in the file's `documents` section. */
const documentNames = new Map(optionNames.map((name) => [documentKeyOf(name) ?? "", name]));
documentNames.delete("");

/** Reads the file's options into the layers. */
class FileReader {
  readonly #layers: Layers;
  /** Where each option was set. Document options may be in their section or at the top level. */
  readonly #locations = new Map<OptionName, string>();

  constructor(layers: Layers) {
    this.#layers = layers;
  }

  read(setting: FileSetting): void {
    const name = fileNames.get(setting.key);
    if (name !== undefined) return this.#apply(name, setting);
    const known = [...fileNames.keys(), ...sectionNames, documentSection];
    const hint = optionSuggestion(setting.key, known);
    return this.#reject(
      setting,
      `${shown(setting.key)} is not a valid option in the configuration file${hint}`,
    );
  }

  readDocuments(section: FileSetting): void {
    const { value } = section;
    if (value.kind === "plain" && value.text === "") return;
    if (value.kind !== "map")
      return this.#reject(value, "documents must consist of NAME: VALUE lines");
    for (const setting of value.settings) {
      const name = documentNames.get(setting.key);
      const hint = suggestion(setting.key, [...documentNames.keys()]);
      if (name !== undefined) this.#apply(name, setting);
      else this.#reject(setting, `documents has no setting ${shown(setting.key)}${hint}`);
    }
  }

  #apply(name: OptionName, { key, value, source }: FileSetting): void {
    const other = this.#locations.get(name);
    if (other !== undefined)
      return this.#reject({ source }, `${key} is already set at ${other} under another name`);
    this.#locations.set(name, source);
    const { item } = options[name];
    if (value.kind === "plain")
      return this.#layers.set(name, value.text, source, key, value.written);
    if (value.kind === "list" && item !== undefined) {
      const texts = this.#texts(value.items, key, item);
      // An empty list sets nothing.
      if (texts !== undefined && texts.length > 0)
        this.#layers.set(name, texts.join(","), source, key, writtenList(value.items));
      return undefined;
    }
    const what =
      item === undefined ? "a single value, not a list," : "a single value or a list, not a";
    return this.#reject({ source }, `${shown(key)} must be ${what} map or alias`);
  }

  /** Returns the items' texts, or `undefined` if any item is invalid. */
  #texts(items: readonly FileNode[], key: string, kind: ValueKind): string[] | undefined {
    const before = this.#layers.problems.length;
    const texts: string[] = [];
    for (const item of items) {
      if (item.kind === "plain" && kind.parse(item.text) !== undefined)
        texts.push(bareText(item.text));
      else this.#reject(item, `an item of ${key} ${invalidValueText(item, kind)}`);
    }
    return this.#layers.problems.length === before ? texts : undefined;
  }

  #reject({ source }: { readonly source: string }, text: string): void {
    this.#layers.problems.push({ source, text });
  }
}

function writtenList(items: readonly FileNode[]): string {
  return items.map((item) => (item.kind === "plain" ? bareText(item.written) : "")).join(",");
}

/**
 * Applies TRUBA_* variables. Those in `used` are referenced by the file and need not be options.
 */
function readEnvironment(
  layers: Layers,
  environment: ConfigurationSources["environment"],
  used: ReadonlySet<string>,
): void {
  const names = new Map(optionNames.map((name) => [environmentNameOf(name), name]));
  for (const [variable, text] of Object.entries(environment)) {
    if (!variable.startsWith("TRUBA_") || text === undefined || isForClients(variable, text))
      continue;
    const name = names.get(variable);
    if (name !== undefined) {
      const { named } = options[name];
      if (bareText(text) !== "" || named === true) layers.set(name, text, variable);
    } else if (!isServiceVariable(variable, text) && !used.has(variable)) {
      const hint = optionSuggestion(variable, [...names.keys()]);
      layers.problems.push({ source: variable, text: `unknown option${hint}` });
    }
  }
}

/** Whether the variable is for client commands. A wildcard address must have meant TRUBA_LISTEN. */
function isForClients(variable: string, text: string): boolean {
  if (variable === addressVariable) return !/^(0\.0\.0\.0|\[::\]|:)/.test(text);
  return variable === tokenVariable;
}

/** Requires tokens or `--insecure` for a port that other machines can reach. */
function checkExposure(layers: Layers, { tokens }: Sections): void {
  const all = layers.all();
  if (!layers.isValid("insecure") || all.insecure || tokens.length > 0) return;
  for (const name of ["listen", "http"] as const) {
    const address = all[name];
    if (!layers.isValid(name) || address === "off" || isLoopback(address.host)) continue;
    layers.problems.push({
      source: layers.sources.get(name) ?? name,
      text:
        `${addressText(address)} is reachable from other machines without authentication, so anyone who can connect could ` +
        "read and write all data. Create a token with `truba token`, listen on 127.0.0.1, or accept the risk with --insecure",
    });
  }
}

/** Rejects a password in `--log`, because every user of the machine can read a command line. */
function checkLogFlag(layers: Layers, flag = ""): void {
  const address = readPostgresAddress(bareText(flag));
  if ("problem" in address || !address.hasPassword) return;
  layers.problems.push({
    source: "--log",
    text: "the URL contains a password, which other users can see on the command line; use TRUBA_LOG, --log-password-file or PGPASSWORD",
  });
}

/** PostgreSQL options without an address suggest that TRUBA_LOG was forgotten. */
function checkLogIsSet(layers: Layers): void {
  if (layers.sources.get("log") !== "default" || !layers.isValid("log")) return;
  for (const name of ["logSchema", "logPasswordFile", "logDurableStorage"] as const) {
    const source = layers.sources.get(name);
    const { parse, default: standard = "" } = options[name];
    // A template may spell out every default.
    if (source === undefined || layers.all()[name] === parse(standard)) continue;
    const text = `${keyOf(name)} is for a log in PostgreSQL, but log is not set; set log to the database URL, or to "own" for the built-in log`;
    layers.problems.push({ source, text });
  }
}

function loadPostgres(layers: Layers, files: NamedFiles): PostgresOptions | undefined {
  const { log, logSchema: schema, logDurableStorage: hasDurableStorage } = layers.all();
  const address = readPostgresAddress(log);
  if ("problem" in address) return undefined;
  for (const name of ["join", "replicationFactor", "placement"] as const) {
    const source = layers.sources.get(name);
    const text = `${keyOf(name)} applies only to the built-in log; with PostgreSQL, the database connects the nodes and replicates the data`;
    if (source !== undefined) layers.problems.push({ source, text });
  }
  const password = passwordReader(layers.file("logPasswordFile"), files);
  return { address, schema, password, hasDurableStorage };
}

/** Reads the TLS files, if TLS is configured. */
function loadTls(layers: Layers, files: NamedFiles): TlsFiles | undefined {
  const certificate = layers.file("tlsCert");
  const key = layers.file("tlsKey");
  const ca = layers.file("tlsClientCa");
  if (certificate !== undefined && key !== undefined) return files.tls({ certificate, key }, ca);
  const given = certificate ?? key ?? ca;
  // An invalid path has been reported already.
  if (!given || !layers.isValid("tlsCert") || !layers.isValid("tlsKey")) return undefined;
  let text = "tls-client-ca requires tls-cert and tls-key, because client certificates need TLS";
  if (given === certificate) text = "tls-cert requires tls-key, the certificate's private key";
  if (given === key) text = "tls-key requires tls-cert, the matching certificate";
  layers.problems.push({ source: given.source, text });
  return undefined;
}
