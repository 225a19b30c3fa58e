/** The value kinds of options and file sections: how each is parsed and described. */
import * as z from "zod";
import {
  type DurationUnit,
  durationExamples,
  durationText,
  meantDuration,
  readDuration,
  unitsMs,
} from "../base/duration.ts";
import { readPath } from "../base/given-path.ts";
import { bareText } from "../base/given-text.ts";
import { limits } from "../base/limits.ts";
import type { Address } from "../base/network.ts";
import { meantSize, readSize, readWhole, sizeExamples } from "../base/size.ts";
import type { PeerAddress } from "../documents/links/message-link.ts";
import { originOf } from "../server/http/origin.ts";
import { parseAddress } from "./address.ts";
import { parsePeerAddress } from "./peer-addresses.ts";

export interface ValueKind<Value = unknown> {
  /** Parses text; refuses values out of range. */
  readonly schema: z.ZodType<Value, string>;
  /** The accepted values, to finish "it must be …". */
  readonly range: string;
  /** For a comma-separated list: the kind of its items. */
  readonly item?: ValueKind;
  /** Names a required resource: an empty variable (as from Docker Compose) is not "unset". */
  readonly named?: boolean;
  /** A refused value may hold a secret, and is not shown. */
  readonly hidden?: boolean;
  /** A suggestion to end the sentence with: `; did you mean 30s?`, or nothing. */
  readonly meant?: (given: string) => string;
}

/** Why a text was refused, to finish "it …". */
export function refusalOf({ schema, range, meant }: ValueKind, given: string): string {
  const reason = schema.safeParse(given).error?.issues[0]?.message;
  return reason === undefined || reason === outOfRange
    ? `must be ${range}${meant?.(given) ?? ""}`
    : reason;
}

const outOfRange = "not in range";

/** A schema from a parser that returns `undefined` for bad text. Applies `bareText` first. */
function fromText<Value>(parse: (given: string) => Value | undefined): z.ZodType<Value, string> {
  return z.string().transform((given, context): Value => {
    const value = parse(bareText(given));
    if (value !== undefined) return value;
    context.addIssue({ code: "custom", message: outOfRange });
    return z.NEVER;
  });
}

export function whole({ min, max }: { min: number; max: number }) {
  return {
    range: `a whole number from ${min.toLocaleString("en-US")} to ${max.toLocaleString("en-US")}`,
    schema: fromText((given) => {
      const value = readWhole(given);
      return value !== undefined && value >= min && value <= max ? value : undefined;
    }),
  };
}

/** A size in bytes. */
export function size({ min, max }: { min: number; max: number }) {
  return {
    range: `a size from ${min.toLocaleString("en-US")} to ${max.toLocaleString("en-US")} bytes, such as ${sizeExamples}`,
    meant: meantSize,
    schema: fromText((given) => {
      const value = readSize(given);
      return value !== undefined && value >= min && value <= max ? value : undefined;
    }),
  };
}

export function choice<const Word extends string, Value>(
  words: readonly Word[],
  to: (word: Word) => Value,
) {
  return {
    range: `one of ${words.join(", ")}`,
    schema: fromText((given) => {
      const word = words.find((one) => one === given.toLowerCase());
      return word === undefined ? undefined : to(word);
    }),
  };
}

export function address({ portMin }: { portMin: number }) {
  return {
    range: `HOST:PORT, the port from ${portMin} to 65535, an IPv6 address in brackets ("[::1]:8765")`,
    schema: fromText((given) => {
      const value = parseAddress(given);
      return value !== undefined && value.port >= portMin ? value : undefined;
    }),
  };
}

/** Client ports of nodes. */
export function addresses() {
  const item = address({ portMin: 1 });
  return {
    item,
    range: `addresses separated by commas, each ${item.range}`,
    schema: fromText((given): readonly Address[] | undefined => {
      const all = given.split(",").map((one) => item.schema.safeParse(one).data);
      return all.every((one) => one !== undefined) ? all : undefined;
    }),
  };
}

/** Where to listen, or `off`. */
export function addressOrOff() {
  const { range, schema } = address({ portMin: 0 });
  return {
    range: `off or ${range}`,
    schema: fromText((given): Address | "off" | undefined => {
      const read = schema.safeParse(given);
      return given === "off" ? "off" : read.data;
    }),
  };
}

export function path() {
  return {
    named: true,
    range: `a path of 1 to ${limits.pathMaxBytes.toLocaleString("en-US")} bytes`,
    schema: z.string().transform((given, context): string => {
      const reading = readPath(given);
      if ("path" in reading) return reading.path;
      context.addIssue({ code: "custom", message: reading.problem });
      return z.NEVER;
    }),
  };
}

/** A name for people: words with spaces between them. */
export function humanName() {
  return {
    range: `1 to ${limits.nameMaxBytes} bytes of text without control characters or spaces around it`,
    schema: fromText((given) => {
      if (/\p{C}|\p{Zl}|\p{Zp}/u.test(given)) return undefined;
      // No-break spaces look like others, and are typed by nobody on purpose.
      const name = given.replaceAll(/\p{Zs}/gu, " ");
      return within(name, limits.nameMaxBytes) ? name : undefined;
    }),
  };
}

/** A name for machines. */
export function machineName() {
  return {
    range: `1 to ${limits.nameMaxBytes} printable ASCII characters without spaces`,
    schema: fromText((given) => {
      if (!/^[!-~]+$/.test(given)) return undefined;
      return within(given, limits.nameMaxBytes) ? given : undefined;
    }),
  };
}

function within(given: string, maxBytes: number): boolean {
  return given !== "" && Buffer.byteLength(given) <= maxBytes;
}

/** An address that Truba posts to. */
export function httpUrl() {
  return {
    range: "a URL that begins with http:// or https://, without a user or a password",
    schema: fromText((given) => {
      if (!/^https?:\/\/\S+$/i.test(given) || !URL.canParse(given)) return undefined;
      const { username, password, href } = new URL(given);
      return username === "" && password === "" ? href : undefined;
    }),
  };
}

/** Origin of a page. */
function origin() {
  return {
    range: "an origin such as https://app.example:8443",
    schema: fromText(originOf),
  };
}

/** Origins of pages. */
export function origins() {
  const item = origin();
  return {
    range: `1 to ${limits.originsMaxCount} origins such as https://app.example:8443, separated by commas`,
    item,
    schema: fromText((given): readonly string[] | undefined => {
      const all = given.split(",").map((one) => item.schema.safeParse(one).data);
      const sound = all.filter((one) => one !== undefined);
      return sound.length === all.length && all.length <= limits.originsMaxCount
        ? sound
        : undefined;
    }),
  };
}

const unitNames = {
  ms: "milliseconds",
  s: "seconds",
  m: "minutes",
  h: "hours",
  d: "days",
} as const;

/** A duration as a whole number of `unit` (default ms). A bare number is read in `plain` units. */
export function duration({
  minMs,
  maxMs,
  plain = "s",
  unit = "ms",
}: {
  minMs: number;
  maxMs: number;
  plain?: DurationUnit;
  unit?: DurationUnit;
}) {
  return {
    range: `a duration from ${durationText(minMs)} to ${durationText(maxMs)}${unit === "ms" ? "" : `, in whole ${unitNames[unit]}`}, such as ${durationExamples}; a plain number is ${unitNames[plain]}`,
    meant: (given: string) => meantDuration(given, plain),
    schema: fromText((given) => {
      const ms = readDuration(given, plain);
      const isTaken = ms !== undefined && ms >= minMs && ms <= maxMs && ms % unitsMs[unit] === 0;
      return isTaken ? ms / unitsMs[unit] : undefined;
    }),
  };
}

/** A SHA-256 in hexadecimal digits. */
export function sha256() {
  return {
    range: "the 64 hexadecimal digits of a SHA-256, as `truba token` prints them",
    schema: fromText((given) => (/^[0-9a-f]{64}$/i.test(given) ? given.toLowerCase() : undefined)),
  };
}

/** A name that is safe in lists separated by blanks or commas. */
export function listedName({ maxBytes }: { maxBytes: number }) {
  return {
    range: `1 to ${maxBytes} printable ASCII characters without spaces and commas`,
    schema: fromText((given) => {
      if (!/^[!-+\--~]+$/.test(given)) return undefined;
      return within(given, maxBytes) ? given : undefined;
    }),
  };
}

const peerForms = "HOST:PORT, or HOST:PORT/d/NAME for one document, with wss:// before it for TLS";

/** A node to exchange documents with. */
export function peerAddress() {
  return { range: peerForms, schema: fromText(parsePeerAddress) };
}

/** Nodes to exchange documents with. */
export function peerAddresses() {
  return {
    item: peerAddress(),
    range: `1 to ${limits.documentLinksMaxCount} peers, each once, separated by commas: ${peerForms}`,
    schema: fromText((given): readonly PeerAddress[] | undefined => {
      const texts = given.split(",").map((one) => one.trim());
      const peers = texts.map(parsePeerAddress).filter((one) => one !== undefined);
      const sound = peers.length === texts.length && peers.length <= limits.documentLinksMaxCount;
      return sound && new Set(texts).size === texts.length ? peers : undefined;
    }),
  };
}
