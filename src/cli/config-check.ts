/**
 * `truba config check`: prints the problems (exit code 2), or `ok` and each effective value with
 * its source. The configuration holds no secrets.
 */
import type { KindSettings } from "../machines/sessions/kinds.ts";
import { addressText } from "./address.ts";
import {
  badConfigurationExitCode,
  loadConfiguration,
  type LoadedConfiguration,
} from "./configuration.ts";
import { systemConfigurationFiles } from "./configuration-file.ts";
import { problemsText } from "./configuration-problem.ts";
import type { ConfiguredHandler } from "./handler-settings.ts";
import { type Configuration, environmentNameOf, keyOf, optionNames } from "./options.ts";
import { jsonLine, tableText } from "./output.ts";
import { endOfCertificate } from "./tls-files.ts";

interface CheckOptions {
  readonly config?: string | undefined;
  readonly json: boolean;
}

export function runConfigCheck(options: CheckOptions): void {
  const loaded = loadConfiguration({
    flags: options.config === undefined ? {} : { config: options.config },
    environment: process.env,
    files: systemConfigurationFiles,
  });
  const { values, problems } = loaded;
  if (values === undefined) process.exitCode = badConfigurationExitCode;
  if (options.json) {
    process.stdout.write(jsonLine({ ok: values !== undefined, problems, ...effective(loaded) }));
  } else if (values === undefined) process.stderr.write(`${problemsText(problems)}\n`);
  else process.stdout.write(`ok\n\n${effectiveText(loaded)}`);
}

interface Setting {
  readonly name: string;
  readonly value: string;
  readonly source: string;
}

interface Effective {
  readonly settings: readonly Setting[];
  readonly tokens: readonly { readonly name: string; readonly role: string }[];
  readonly sessions: readonly KindSettings[];
  readonly handlers: readonly ReturnType<typeof shownHandler>[];
}

/** The effective configuration; empty if there are problems. */
function effective({ values, sources, sections }: LoadedConfiguration): Effective {
  if (values === undefined) return { settings: [], tokens: [], sessions: [], handlers: [] };
  const settings = optionNames.map((name) => ({
    name: keyOf(name),
    value: valueText(values[name]),
    source: sources.get(name) ?? `not set (${environmentNameOf(name)})`,
  }));
  const tokens = sections.tokens.map(({ name, role }) => ({ name, role }));
  return {
    settings,
    tokens,
    sessions: sections.sessions ?? [],
    handlers: sections.handlers.map(shownHandler),
  };
}

/** Without its secrets, and without the query of its address, which may hold one. */
function shownHandler(handler: ConfiguredHandler) {
  const { source, name, url, keys, headers, trust, timeoutMs, concurrency } = handler;
  const authentication = [
    ...(keys.length > 0 ? ["signature"] : []),
    ...(Object.keys(headers).length > 0 ? ["headers"] : []),
    ...(trust.certificate === undefined ? [] : ["certificate"]),
  ];
  return { source, name, url: url.origin + url.pathname, authentication, timeoutMs, concurrency };
}

function handlersText({ sessions, handlers }: Pick<Effective, "sessions" | "handlers">): string {
  const titles = ["Work", "Handler", "Authentication", "Timeout s", "Concurrency"];
  const posted = handlers.map(({ source, name, url, authentication, timeoutMs, concurrency }) => {
    return [
      `${source} ${name}`,
      url,
      authentication.join(", ") || "none",
      timeoutMs / 1_000,
      concurrency,
    ];
  });
  const taken = sessions
    .filter((kind) => !handlers.some(({ source, name }) => source === "kind" && name === kind.name))
    .map(({ name }) => [`kind ${name}`, "taken by programs", "-", "-", "-"]);
  return tableText(
    titles.map((title) => ({ title })),
    [...posted, ...taken],
  );
}

function valueText(value: Configuration[keyof Configuration]): string {
  if (value === undefined) return "-";
  if (typeof value !== "object") return String(value);
  if ("host" in value) return addressText(value);
  return value
    .map((one) => (typeof one === "string" ? one : "text" in one ? one.text : addressText(one)))
    .join(",");
}

function effectiveText(loaded: LoadedConfiguration): string {
  const { settings, tokens, sessions, handlers } = effective(loaded);
  const parts = [
    tableText(
      [{ title: "Setting" }, { title: "Value" }, { title: "From" }],
      settings.map(({ name, value, source }) => [name, value, source]),
    ),
  ];
  if (loaded.tls !== undefined) {
    const ends = endOfCertificate(loaded.tls.certificate).toISOString();
    parts.push(`The certificate ends ${ends}.\n`);
  }
  if (tokens.length > 0) {
    parts.push(
      tableText(
        [{ title: "Token" }, { title: "Role" }],
        tokens.map(({ name, role }) => [name, role]),
      ),
    );
  }
  if (sessions.length > 0) {
    parts.push(
      tableText(
        [
          { title: "Kind of sessions" },
          ...["Number", "Delay s", "Spread s", "Repeats", "Length B", "Silence s"].map((title) => ({
            title,
            align: "right" as const,
          })),
        ],
        sessions.map((kind) => [
          kind.name,
          kind.number,
          kind.delayMs / 1_000,
          kind.spreadMs / 1_000,
          kind.maxRepeats,
          kind.maxBytes,
          kind.silenceMs / 1_000,
        ]),
      ),
    );
  }
  if (sessions.length + handlers.length > 0) parts.push(handlersText({ sessions, handlers }));
  return parts.join("\n");
}
