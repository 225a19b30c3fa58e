/**
 * A node's configuration: defaults, file, environment and flags, in rising precedence, checked
 * against the option table. One pass finds all problems and their locations; bad input never
 * throws.
 */
import { bareText } from "../../base/files/given-text.ts";
import type { TlsFiles } from "../../base/network/node-tls.ts";
import { shown } from "../../base/shown-value.ts";
import { suggestion } from "../../base/suggestion.ts";
import { addressText } from "../../client/addresses.ts";
import { readPostgresAddress } from "../../postgres/address.ts";
import type { PostgresOptions } from "../../postgres/primary.ts";
import { isLoopback } from "../../server/access.ts";
import {
  type ConfigurationFiles,
  type FileNode,
  type FileSetting,
  readConfigurationFile,
  systemConfigurationFiles,
} from "./configuration-file.ts";
import { flagTexts, unplacedProblems } from "./configuration-flags.ts";
import { type ConfigurationProblem, meantOption, problemsText } from "./configuration-problem.ts";
import { type Sections, readSections, sectionNames, whatIs } from "./configuration-sections.ts";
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
import { tokenVariable } from "../reach.ts";
import { addressVariable } from "../reach-flags.ts";
import { readSecrets } from "./secret.ts";
import { type ValueKind, refusalOf } from "./value-kinds.ts";
import { Variables } from "./variables.ts";

/** The exit code of a process that refuses its configuration. */
export const badConfigurationExitCode = 2;

const defaultFile = "truba.yaml";

/**
 * Kubernetes and Docker set these variables in every container for a service named `truba` or
 * `truba-…`. They are not options.
 */
const serviceVariable =
  /^TRUBA_(\w+_)?(SERVICE_HOST|SERVICE_PORT(_\w+)?|PORT(_\d+_(TCP|UDP|SCTP)(_(PROTO|PORT|ADDR))?)?)$/;

function isOfService(variable: string, text: string): boolean {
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
}

export interface LoadedConfiguration {
  /** Only if there is no problem. */
  readonly values: OptionValues | undefined;
  /** Settings that only the file can hold. */
  readonly sections: Sections;
  /** `undefined`: no TLS. */
  readonly tls: TlsFiles | undefined;
  /** The secret shown to document peers, if any. */
  readonly peerToken: string | undefined;
  /** The secrets of `--peer-token-file`. The first is shown to peers, and all are accepted. */
  readonly clusterSecrets: readonly string[];
  /** `undefined`: the own log. */
  readonly postgres: PostgresOptions | undefined;
  /** Ordered by source (file, environment, flags); conflicts between options come last. */
  readonly problems: readonly ConfigurationProblem[];
  /** Each value's source: `default`, `truba.yaml:12`, `TRUBA_PARTITIONS`, `--partitions`. */
  readonly sources: ReadonlyMap<OptionName, string>;
}

/** The configuration of this process. If it has problems, sets the exit code and prints them. */
export function processConfiguration(
  flags: ConfigurationSources["flags"],
  unplaced: readonly string[] = [],
): LoadedConfiguration {
  const files = systemConfigurationFiles;
  const loaded = loadConfiguration({ flags, unplaced, environment: process.env, files });
  if (loaded.values !== undefined) return loaded;
  process.exitCode = badConfigurationExitCode;
  // With `--json` they are part of the command's output.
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
  const sections = readSections(readFile(layers, given.files, configuredFile, variables), files);
  readEnvironment(layers, given.environment, variables.used);
  checkLogFlag(layers, flags.get("log"));
  for (const [name, text] of flags) layers.set(name, text, `--${keyOf(name)}`);
  layers.problems.push(...unplacedProblems(given.unplaced ?? []));
  checkReach(layers, sections);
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
  readonly #refused = new Set<OptionName>();

  /** Sets an option, or records a problem. `key` and `written` are as the source has them. */
  set(name: OptionName, text: string, source: string, key = keyOf(name), written = text): void {
    const kind = options[name];
    const parsed = kind.parse(text);
    if (parsed === undefined) {
      this.#refused.add(name);
      const value = text === "" ? "empty" : shown(written);
      const subject = kind.hidden === true && text !== "" ? key : `${key} is ${value}; it`;
      this.problems.push({ source, text: `${subject} ${refusalOf(kind, text, written)}` });
      return;
    }
    this.#values.set(name, parsed);
    this.sources.set(name, source);
    if (written === text) this.#written.delete(name);
    else this.#written.set(name, written);
  }

  /** Whether every source's text for the option was taken. */
  isSound(name: OptionName): boolean {
    return !this.#refused.has(name);
  }

  /** The file that an option names, and where that stands; `undefined`: none. */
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

/** Takes the options that the file sets, and returns its sections. */
function readFile(
  layers: Layers,
  files: ConfigurationFiles,
  configured: string | undefined,
  variables: Variables,
): readonly FileSetting[] {
  // The option's own check reports an invalid path.
  if (configured !== undefined && options.config.parse(configured) === undefined) return [];
  const path = configured ?? defaultFile;
  const { settings, problems } = readConfigurationFile(files, path, {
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
  return sections;
}

const documentSection = "documents";

/** By their names in the file. */
const fileNames = new Map(
  optionNames.filter((name) => options[name].inFile !== false).map((name) => [keyOf(name), name]),
);

/** By their names in the file's section `documents`. */
const documentNames = new Map(optionNames.map((name) => [documentKeyOf(name) ?? "", name]));
documentNames.delete("");

/** Takes options out of the file. */
class FileReader {
  readonly #layers: Layers;
  /** Where each stands; options of documents may stand in their section or beside it. */
  readonly #places = new Map<OptionName, string>();

  constructor(layers: Layers) {
    this.#layers = layers;
  }

  read(setting: FileSetting): void {
    const name = fileNames.get(setting.key);
    if (name !== undefined) return this.#take(name, setting);
    const known = [...fileNames.keys(), ...sectionNames, documentSection];
    const hint = meantOption(setting.key, known);
    return this.#refuse(setting, `${shown(setting.key)} is not an option of the file${hint}`);
  }

  readDocuments(section: FileSetting): void {
    const { value } = section;
    if (value.kind === "plain" && value.text === "") return;
    if (value.kind !== "map") return this.#refuse(value, "documents must be lines of NAME: VALUE");
    for (const setting of value.settings) {
      const name = documentNames.get(setting.key);
      const hint = suggestion(setting.key, [...documentNames.keys()]);
      if (name !== undefined) this.#take(name, setting);
      else this.#refuse(setting, `documents has no setting ${shown(setting.key)}${hint}`);
    }
  }

  #take(name: OptionName, { key, value, source }: FileSetting): void {
    const other = this.#places.get(name);
    if (other !== undefined)
      return this.#refuse({ source }, `${key} stands at ${other} already, by another name`);
    this.#places.set(name, source);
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
    const what = item === undefined ? "one plain value, no list," : "one plain value or a list, no";
    return this.#refuse({ source }, `${shown(key)} must have ${what} map or alias`);
  }

  /** `undefined` if something is wrong with one. */
  #texts(items: readonly FileNode[], key: string, kind: ValueKind): string[] | undefined {
    const before = this.#layers.problems.length;
    const texts: string[] = [];
    for (const item of items) {
      if (item.kind === "plain" && kind.parse(item.text) !== undefined)
        texts.push(bareText(item.text));
      else this.#refuse(item, `one of ${key} ${whatIs(item, kind)}`);
    }
    return this.#layers.problems.length === before ? texts : undefined;
  }

  #refuse({ source }: { readonly source: string }, text: string): void {
    this.#layers.problems.push({ source, text });
  }
}

function writtenList(items: readonly FileNode[]): string {
  return items.map((item) => (item.kind === "plain" ? bareText(item.written) : "")).join(",");
}

/** `used`: the variables that the file refers to, which need not be options. */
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
    } else if (!isOfService(variable, text) && !used.has(variable)) {
      const hint = meantOption(variable, [...names.keys()]);
      layers.problems.push({ source: variable, text: `is not an option${hint}` });
    }
  }
}

/** Whether other commands read it. A wildcard address can only be meant as TRUBA_LISTEN. */
function isForClients(variable: string, text: string): boolean {
  if (variable === addressVariable) return !/^(0\.0\.0\.0|\[::\]|:)/.test(text);
  return variable === tokenVariable;
}

/** A port that other machines can reach must be protected. */
function checkReach(layers: Layers, { tokens }: Sections): void {
  const all = layers.all();
  if (!layers.isSound("insecure") || all.insecure || tokens.length > 0) return;
  for (const name of ["listen", "http"] as const) {
    const address = all[name];
    if (!layers.isSound(name) || address === "off" || isLoopback(address.host)) continue;
    layers.problems.push({
      source: layers.sources.get(name) ?? name,
      text:
        `${addressText(address)} can be reached from other machines, and there is no authentication: whoever reaches it may ` +
        "read and write everything. Make a token with `truba token`, listen on 127.0.0.1, or accept that with --insecure",
    });
  }
}

/** Every user of the machine can read a command line, unlike the environment or a file. */
function checkLogFlag(layers: Layers, flag = ""): void {
  const address = readPostgresAddress(bareText(flag));
  if ("problem" in address || !address.hasPassword) return;
  layers.problems.push({
    source: "--log",
    text: "log has a password, which must not stand in the address on the command line, where other programs see it; use TRUBA_LOG, --log-password-file or PGPASSWORD",
  });
}

function loadPostgres(layers: Layers, files: NamedFiles): PostgresOptions | undefined {
  const { log, logSchema: schema, logDurableStorage: hasDurableStorage } = layers.all();
  const address = readPostgresAddress(log);
  if ("problem" in address) return undefined;
  for (const name of ["join", "replicationFactor", "placement"] as const) {
    const source = layers.sources.get(name);
    const text = `${keyOf(name)} is for the own log; in PostgreSQL the database connects the nodes and keeps the copies`;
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
  if (!given || !layers.isSound("tlsCert") || !layers.isSound("tlsKey")) return undefined;
  let text = "tls-client-ca needs tls-cert and tls-key: without TLS no client shows a certificate";
  if (given === certificate) text = "tls-cert needs tls-key, the private key of the certificate";
  if (given === key) text = "tls-key needs tls-cert, the certificate of the key";
  layers.problems.push({ source: given.source, text });
  return undefined;
}
