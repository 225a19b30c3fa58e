/** The value kinds of options and file sections: how each is parsed and described. */
import { originOf } from "../../base/network/origin.ts";
import {
  durationExamples,
  durationText,
  type DurationUnit,
  durationSuggestion,
  readDuration,
  unitsMs,
} from "../../base/time/duration.ts";
import { readPath } from "../../base/files/user-path.ts";
import { bareText } from "../../base/files/user-text.ts";
import { limits } from "../../base/limits.ts";
import { sizeSuggestion, readSize, readWholeNumber, sizeExamples } from "../../base/size.ts";
import type { PeerAddress } from "../../documents/links/message-link.ts";
import { readPostgresAddress, readSchemaName } from "../../postgres/address.ts";
import { fullAddressIn } from "../address.ts";
import { parsePeerAddress } from "./peer-addresses.ts";

export interface ValueKind<Value = unknown> {
  /** `undefined` for text that is invalid or out of range. */
  readonly parse: (given: string) => Value | undefined;
  /** Why a value is invalid, if `range` would not explain it. Completes the sentence "it …". */
  readonly problem?: (given: string) => string | undefined;
  /** Describes the accepted values. Completes the sentence "it must be …". */
  readonly range: string;
  /** For a comma-separated list: the kind of its items. */
  readonly item?: ValueKind;
  /**
   * The value names a resource, so an empty variable (as from Compose) is an error, not "unset".
   */
  readonly named?: boolean;
  /** Error messages omit the value, because it may contain a secret. */
  readonly hidden?: boolean;
  /** Returns a suggestion to append to the message, such as `; did you mean 30s?`, or "". */
  readonly meant?: (given: string) => string;
}

/** Why a text is invalid, completing "it …". `written` is the text before variable substitution. */
export function invalidReason(
  { problem, range, meant }: ValueKind,
  given: string,
  written = given,
): string {
  // Reasons and suggestions may quote the text, and a variable may hold a secret.
  if (written !== given) return `must be ${range}`;
  return problem?.(given) ?? `must be ${range}${meant?.(given) ?? ""}`;
}

/** Defines a kind whose `parse` receives the text without surrounding quotes and spaces. */
function kind<Value>(range: string, parse: ValueKind<Value>["parse"]): ValueKind<Value> {
  return { range, parse: (given) => parse(bareText(given)) };
}

/** Defines a kind that accepts the text unchanged, unless `problemOf` reports a problem. */
function checkedText(range: string, problemOf: (text: string) => string | undefined) {
  const problem = (given: string) => problemOf(bareText(given));
  return { ...kind(range, (text) => (problemOf(text) === undefined ? text : undefined)), problem };
}

/** Items separated by commas. */
function list<Item>(range: string, item: ValueKind<Item>, maxCount = Infinity) {
  const parse = (given: string): readonly Item[] | undefined => {
    const all = given.split(",").map(item.parse);
    return all.length <= maxCount && all.every((one) => one !== undefined) ? all : undefined;
  };
  return { ...kind(range, parse), item };
}

function between(value: number | undefined, min: number, max: number): number | undefined {
  return value !== undefined && value >= min && value <= max ? value : undefined;
}

export function wholeNumberKind({ min, max }: { min: number; max: number }) {
  const range = `a whole number from ${min.toLocaleString("en-US")} to ${max.toLocaleString("en-US")}`;
  return kind(range, (given) => between(readWholeNumber(given), min, max));
}

/** A size in bytes. */
export function size({ min, max }: { min: number; max: number }) {
  const range = `a size from ${min.toLocaleString("en-US")} to ${max.toLocaleString("en-US")} bytes, such as ${sizeExamples}`;
  return { ...kind(range, (given) => between(readSize(given), min, max)), meant: sizeSuggestion };
}

export function choice<const Word extends string>(words: readonly Word[]) {
  const range = `one of ${words.join(", ")}`;
  return kind(range, (given) => words.find((one) => one === given.toLowerCase()));
}

export function trueOrFalse(): ValueKind<boolean> {
  const { range, parse } = choice(["true", "false"]);
  return { range, parse: (given) => parse(given) && parse(given) === "true" };
}

export function address({ portMin }: { portMin: number }) {
  const range = `HOST:PORT, with a port from ${portMin} to 65535 and an IPv6 host in brackets ("[::1]:8765")`;
  return kind(range, (given) => fullAddressIn(given, portMin));
}

/** A comma-separated list of nodes' client addresses. */
export function addresses() {
  const item = address({ portMin: 1 });
  return list(`addresses separated by commas, each ${item.range}`, item);
}

/** Where to listen, or `off`. */
export function addressOrOff() {
  const { range, parse } = address({ portMin: 0 });
  return kind(`off or ${range}`, (given) => (given === "off" ? given : parse(given)));
}

export function path(): ValueKind<string> {
  const read: (given: string) => { path?: string; problem?: string } = readPath;
  return {
    named: true,
    range: `a path of 1 to ${limits.pathMaxBytes.toLocaleString("en-US")} bytes`,
    parse: (given) => read(given).path,
    problem: (given) => read(given).problem,
  };
}

/** A display name, which may contain spaces. */
export function humanName() {
  const range = `1 to ${limits.nameMaxBytes} bytes of text without control characters or surrounding spaces`;
  // No-break spaces look like ordinary spaces and are never intended, so normalize them.
  return kind(range, (given) =>
    matching(given.replaceAll(/\p{Zs}/gu, " "), /^[^\p{C}\p{Zl}\p{Zp}]+$/u, limits.nameMaxBytes),
  );
}

/** An identifier: printable ASCII without spaces. */
export function machineName() {
  const range = `1 to ${limits.nameMaxBytes} printable ASCII characters without spaces`;
  return kind(range, (given) => matching(given, /^[!-~]+$/, limits.nameMaxBytes));
}

/** A name that is safe in lists separated by spaces or commas. */
export function listedName({ maxBytes }: { maxBytes: number }) {
  const range = `1 to ${maxBytes} printable ASCII characters without spaces or commas`;
  return kind(range, (given) => matching(given, /^[!-+\--~]+$/, maxBytes));
}

function matching(name: string, form: RegExp, maxBytes: number): string | undefined {
  return Buffer.byteLength(name) <= maxBytes && form.test(name) ? name : undefined;
}

/** The URL of an HTTP handler. */
export function httpUrl() {
  const range = "a URL that begins with http:// or https://, without a user or a password";
  return kind(range, (given) => {
    if (!/^https?:\/\/\S+$/i.test(given) || !URL.canParse(given)) return undefined;
    const { username, password, href } = new URL(given);
    return username === "" && password === "" ? href : undefined;
  });
}

/** A comma-separated list of browser origins. */
export function origins() {
  const item = kind("an origin such as https://app.example:8443", originOf);
  const range = `1 to ${limits.originsMaxCount} origins such as https://app.example:8443, separated by commas`;
  return list(range, item, limits.originsMaxCount);
}

const unitNames = {
  ms: "milliseconds",
  s: "seconds",
  m: "minutes",
  h: "hours",
  d: "days",
} as const;

/** A duration as a whole number of `unit` (default ms). A bare number is read in `plain` units. */
export function duration(bounds: {
  minMs: number;
  maxMs: number;
  plain?: DurationUnit;
  unit?: DurationUnit;
}) {
  const { minMs, maxMs, plain = "s", unit = "ms" } = bounds;
  return {
    range: `a duration from ${durationText(minMs)} to ${durationText(maxMs)}${unit === "ms" ? "" : `, in whole ${unitNames[unit]}`}, such as ${durationExamples}; a plain number is ${unitNames[plain]}`,
    meant: (given: string) => durationSuggestion(given, plain),
    parse: (given: string) => {
      const ms = between(readDuration(bareText(given), plain), minMs, maxMs);
      return ms !== undefined && ms % unitsMs[unit] === 0 ? ms / unitsMs[unit] : undefined;
    },
  };
}

/** A SHA-256 in hexadecimal digits. */
export function sha256() {
  const range = "the 64 hexadecimal digits of a SHA-256, as `truba token` prints them";
  return kind(range, (given) => (/^[0-9a-f]{64}$/i.test(given) ? given.toLowerCase() : undefined));
}

const peerForms = "HOST:PORT, or HOST:PORT/d/NAME for one document, prefixed with wss:// for TLS";

/** Nodes to exchange documents with. */
export function peerAddresses() {
  return {
    item: kind(peerForms, parsePeerAddress),
    range: `1 to ${limits.documentLinksMaxCount} distinct peers, separated by commas: ${peerForms}`,
    parse: (given: string): readonly PeerAddress[] | undefined => {
      const texts = bareText(given)
        .split(",")
        .map((one) => one.trim());
      const peers = texts.map(parsePeerAddress).filter((one) => one !== undefined);
      const isValid = peers.length === texts.length && peers.length <= limits.documentLinksMaxCount;
      return isValid && new Set(texts).size === texts.length ? peers : undefined;
    },
  };
}

export function logAddress(): ValueKind<string> {
  const checked = checkedText("own or postgres://USER@HOST/DATABASE", (text) => {
    if (text === "own") return undefined;
    const database = readPostgresAddress(text);
    return "problem" in database ? database.problem : undefined;
  });
  // An empty variable must not select the built-in log, because the local disk may be ephemeral.
  return { ...checked, named: true, hidden: true };
}

/** The store checks these itself. An empty variable must not turn a backup off, or redirect it. */
export function storeSetting(range: string): ValueKind<string> {
  return { ...kind(range, (given) => given || undefined), named: true };
}

export function schemaName(): ValueKind<string> {
  return checkedText("the name of a schema", (text) => {
    const name = readSchemaName(text);
    return typeof name === "string" ? undefined : name.problem;
  });
}
