/**
 * `truba config check`: prints the problems (exit code 2), or `ok` and each effective value with
 * its source. It shows no secrets.
 */
import { addressText } from "../../base/network/addresses.ts";
import type { KindSettings } from "../../machines/sessions/kinds.ts";
import { type LoadedConfiguration, processConfiguration } from "../config/configuration.ts";
import type { ConfiguredHandler } from "../config/handler-settings.ts";
import { certificateExpiry } from "../config/named-files.ts";
import { type OptionValues, environmentNameOf, keyOf, optionNames } from "../config/options.ts";
import { jsonLine, numberColumns, tableText } from "../output.ts";

export function runConfigCheck(flags: { readonly config?: string; readonly json: boolean }): void {
  const loaded = processConfiguration(flags, { isForNode: true });
  const { values, problems } = loaded;
  const ok = values !== undefined;
  if (flags.json) process.stdout.write(jsonLine({ ok, problems, ...effective(loaded) }));
  else if (ok) process.stdout.write(`ok\n\n${effectiveText(loaded)}`);
}

type Effective = ReturnType<typeof effective>;

/** The effective configuration; empty if there are problems. */
function effective({ values, sources, sections, postgres }: LoadedConfiguration) {
  if (values === undefined) return { settings: [], tokens: [], sessions: [], handlers: [] };
  const log = postgres?.address.hasPassword === true ? postgres.address.text : values.log;
  const settings = optionNames.map((name) => ({
    name: keyOf(name),
    value: name === "log" ? log : valueText(values[name]),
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

/** The handler's settings for display, without secrets. */
function shownHandler(handler: ConfiguredHandler) {
  const { source, name, shownUrl, keys, headers, trust, timeoutMs, concurrency } = handler;
  const authentication = [
    ...(keys.length > 0 ? ["signature"] : []),
    ...(Object.keys(headers).length > 0 ? ["headers"] : []),
    ...(trust.certificate === undefined ? [] : ["certificate"]),
  ];
  return { source, name, url: shownUrl, authentication, timeoutMs, concurrency };
}

function handlersText({ sessions, handlers }: Pick<Effective, "sessions" | "handlers">): string {
  const titles = ["Work", "Handler", "Authentication", "Timeout s", "Concurrency"];
  const posted = handlers.map(({ source, name, url, authentication, timeoutMs, concurrency }) => [
    `${source} ${name}`,
    url,
    authentication.join(", ") || "none",
    timeoutMs / 1_000,
    concurrency,
  ]);
  const taken = sessions
    .filter((kind) => !handlers.some(({ source, name }) => source === "kind" && name === kind.name))
    .map(({ name }) => [`kind ${name}`, "client workers", "-", "-", "-"]);
  return tableText(titles, [...posted, ...taken]);
}

function valueText(value: OptionValues[keyof OptionValues]): string {
  if (value === undefined) return "-";
  if (typeof value !== "object") return String(value);
  if ("host" in value) return addressText(value);
  return value
    .map((one) => (typeof one === "string" ? one : "text" in one ? one.text : addressText(one)))
    .join(",");
}

function effectiveText(loaded: LoadedConfiguration): string {
  const { settings, tokens, sessions, handlers } = effective(loaded);
  const settingRows = settings.map(({ name, value, source }) => [name, value, source]);
  const parts = [tableText(["Setting", "Value", "Source"], settingRows)];
  if (loaded.tls !== undefined) {
    const ends = certificateExpiry(loaded.tls.certificate).toISOString();
    parts.push(`The certificate expires at ${ends}.\n`);
  }
  const tokenRows = tokens.map(({ name, role }) => [name, role]);
  if (tokens.length > 0) parts.push(tableText(["Token", "Role"], tokenRows));
  if (sessions.length > 0) parts.push(kindsText(sessions));
  if (sessions.length + handlers.length > 0) parts.push(handlersText({ sessions, handlers }));
  return parts.join("\n");
}

function kindsText(kinds: readonly KindSettings[]): string {
  const titles = numberColumns("Number", "Delay s", "Spread s", "Repeats", "Length B", "Silence s");
  const rows = kinds.map((kind) => [
    kind.name,
    kind.number,
    kind.delayMs / 1_000,
    kind.spreadMs / 1_000,
    kind.maxRepeats,
    kind.maxBytes,
    kind.silenceMs / 1_000,
  ]);
  return tableText(["Session kind", ...titles], rows);
}
