/**
 * Encodes and decodes all link messages.
 *
 *     to and from plain peers, one transaction per message:
 *       {"Source":"a","Id":1,"Payload":"[{\"op\":…}]"}
 *
 *     between Truba nodes, an array holds transactions and an object is a control message:
 *       [{"Source":"a","Id":1,"Payload":"…"},{"Document":"notes","Source":"b","Id":7,"Payload":"…"}]
 *       {"type":"hello","version":1,"source":"a","node":81,"run":"5f…","via":"10.0.0.2:8080",
 *         "cluster":"c4…","member":"a"}
 *       {"type":"direct","sources":["b","c"]}
 *       {"type":"known","sources":["b","c","d"],"removed":["e"]}
 *       {"type":"have","documents":[{"document":"notes","vclock":{"a":3},
 *         "clocks":{"a":[1767225600000,0,3]},"hash":"9c…","alike":["c"],"open":8}]}
 *       {"type":"ready"}
 *       {"type":"want","document":"notes","from":{"a":3}}
 *       {"type":"refuse","document":"notes","code":"DOCUMENTDAMAGED","text":"…","retryMs":60000}
 *       {"type":"base","document":"notes","part":1,"parts":2,"text":"…"}
 *       {"type":"ping","at":12.5}          {"type":"pong","at":12.5,"wallMs":1767225600000}
 *
 * A reader ignores unknown fields and message types.
 */
import { present } from "../../base/present.ts";
import { shown } from "../../base/shown-value.ts";
import { defaultDocument, isDocumentName } from "../document-name.ts";
import type { ClockOf, PeerClocks, WireTransaction } from "../exchange.ts";
import { isSource } from "../source-name.ts";
import type { Source, VectorClock } from "../vocabulary.ts";

/** The version of the protocol between Truba nodes. */
export const protocolVersion = 1;

/** A transaction and the document that it belongs to. */
export interface PlacedOnWire {
  readonly document: string;
  readonly transaction: WireTransaction;
}

/** The sender's identity. */
export interface Hello {
  readonly type: "hello";
  readonly version: number;
  readonly source: Source;
  readonly node: number;
  /** The node's incarnation, which distinguishes its links from those of earlier ones. */
  readonly run: string;
  /** The dialed address as configured; empty from the accepting side. */
  readonly via: string;
  /** The id of the sender's cluster. */
  readonly cluster?: string;
  /** The sender's source in that cluster's member list. */
  readonly member?: Source;
}

/** The sender's state of one document. */
export interface DocumentHeld {
  readonly document: string;
  /** The sender's source name in this document, if it differs from the node's own name. */
  readonly source?: Source;
  readonly vclock: VectorClock;
  readonly clocks: PeerClocks;
  readonly hash: string | null;
  /** The members that the sender knows to hold the same transactions. */
  readonly alike: readonly Source[];
  /**
   * If above 0, the sender requests a report in return, because it has tentative or unconfirmed
   * transactions. The value is the number of hops left, since a member's clock may be known only to
   * a third node.
   */
  readonly open: number;
}

/** Reports that the document's transactions were rejected. */
export interface RefuseMessage {
  readonly type: "refuse";
  readonly document: string;
  readonly code: string;
  readonly text: string;
  readonly retryMs: number;
}

/** A piece of the base of a document whose history was trimmed. */
export interface BasePart {
  readonly type: "base";
  readonly document: string;
  /** Starts at 1. */
  readonly part: number;
  readonly parts: number;
  readonly text: string;
}

export type Control =
  | Hello
  /** The sources that the sender has direct links to. */
  | { readonly type: "direct"; readonly sources: readonly Source[] }
  /** The Truba nodes that the sender knows. Must be sent before any clock that depends on them. */
  | {
      readonly type: "known";
      readonly sources: readonly Source[];
      /** The sources that the sender's cluster has removed. */
      readonly removed?: readonly Source[];
    }
  | { readonly type: "have"; readonly documents: readonly DocumentHeld[] }
  /** The sender has reported all of its documents. */
  | { readonly type: "ready" }
  /** Requests a resend of each source after the given count. */
  | { readonly type: "want"; readonly document: string; readonly from: VectorClock }
  | RefuseMessage
  | BasePart
  | { readonly type: "ping"; readonly at: number }
  | { readonly type: "pong"; readonly at: number; readonly wallMs: number };

/** A decoded message from a Truba node. An `unknown` message may come from a later version. */
export type Decoded =
  | { readonly kind: "transactions"; readonly transactions: readonly PlacedOnWire[] }
  | { readonly kind: "control"; readonly control: Control }
  | { readonly kind: "unknown" }
  | { readonly kind: "broken"; readonly problem: string };

/** A decoded message from a plain peer. */
export interface PlainDecoded {
  readonly transactions: readonly WireTransaction[];
  /** Why part or all of the message is not a valid transaction. Absent if it is all valid. */
  readonly problem?: string;
}

/** Encodes Source, Id and Payload, plus Document unless it is the default document. */
export function transactionText(
  { source, id, payload }: WireTransaction,
  document: string = defaultDocument,
): string {
  const fields = `"Source":${JSON.stringify(source)},"Id":${id},"Payload":${JSON.stringify(payload)}}`;
  return document === defaultDocument
    ? `{${fields}`
    : `{"Document":${JSON.stringify(document)},${fields}`;
}

export function controlText(control: Control): string {
  return JSON.stringify(
    control.type === "have" ? { ...control, documents: control.documents.map(heldJson) } : control,
  );
}

function heldJson({ document, source, vclock, clocks, hash, alike, open }: DocumentHeld): object {
  const clockFields = [...clocks].map(([name, { clock, count }]) => [
    name,
    [clock.ms, clock.counter, count],
  ]);
  return {
    document,
    ...(source === undefined ? {} : { source }),
    vclock,
    clocks: Object.fromEntries(clockFields) as object,
    ...(hash === null ? {} : { hash }),
    ...(alike.length === 0 ? {} : { alike }),
    ...(open > 0 ? { open } : {}),
  };
}

/** Decodes a plain peer's message: one transaction, or an array of them. Never throws. */
export function decodePlain(text: string): PlainDecoded {
  const parsed = parsedJson(text);
  if (parsed === undefined) return { transactions: [], problem: "a message is not JSON" };
  const transactions: WireTransaction[] = [];
  let problem: string | undefined;
  for (const each of Array.isArray(parsed) ? (parsed as unknown[]) : [parsed]) {
    const one = transactionOf(each);
    if (typeof one === "string") problem = one;
    else transactions.push(one);
  }
  return problem === undefined ? { transactions } : { transactions, problem };
}

/** Decodes a message from a Truba node. Never throws. */
export function decodeMessage(text: string): Decoded {
  const parsed = parsedJson(text);
  if (parsed === undefined) return broken("a message is not JSON");
  if (!Array.isArray(parsed)) return decodeControl(membersOf(parsed));
  const transactions: PlacedOnWire[] = [];
  for (const each of parsed as unknown[]) {
    const transaction = transactionOf(each);
    if (typeof transaction === "string") return broken(transaction);
    const document = membersOf(each)["Document"] ?? defaultDocument;
    if (!isDocumentName(document)) return broken(`Document is ${shown(document)}`);
    transactions.push({ document, transaction });
  }
  return { kind: "transactions", transactions };
}

function decodeControl(parsed: Members): Decoded {
  const { type } = parsed;
  if (typeof type !== "string")
    return broken("a message is neither an array nor an object with a type");
  const read = Object.hasOwn(readers, type) ? readers[type as Control["type"]] : undefined;
  if (read === undefined) return { kind: "unknown" };
  const control = read(parsed);
  return control === undefined
    ? broken(`a message of type ${type} is malformed`)
    : { kind: "control", control };
}

type Members = Readonly<Record<string, unknown>>;

/** One decoder per message type. Each returns `undefined` for a malformed message. */
const readers: { readonly [Type in Control["type"]]: (value: Members) => Control | undefined } = {
  hello({ version, source, node, run, via, cluster, member }) {
    if (!isCount(version) || !isSource(source) || !isCount(node)) return undefined;
    if (typeof run !== "string" || typeof via !== "string") return undefined;
    if (cluster !== undefined && typeof cluster !== "string") return undefined;
    if (member !== undefined && !isSource(member)) return undefined;
    return { type: "hello", version, source, node, run, via, ...present({ cluster, member }) };
  },
  direct: ({ sources }) => (isSources(sources) ? { type: "direct", sources } : undefined),
  known({ sources, removed }) {
    if (!isSources(sources) || (removed !== undefined && !isSources(removed))) return undefined;
    return { type: "known", sources, ...present({ removed }) };
  },
  have({ documents: all }) {
    if (!Array.isArray(all)) return undefined;
    const documents = all.map(membersOf).map(readHeld);
    return documents.every((each) => each !== undefined) ? { type: "have", documents } : undefined;
  },
  ready: () => ({ type: "ready" }),
  want({ document, from: given }) {
    const from = vclockOf(given);
    return isDocumentName(document) && from ? { type: "want", document, from } : undefined;
  },
  refuse({ document, code, text, retryMs }) {
    if (!isDocumentName(document) || typeof code !== "string" || typeof text !== "string")
      return undefined;
    return isCount(retryMs) ? { type: "refuse", document, code, text, retryMs } : undefined;
  },
  base({ document, part, parts, text }) {
    if (!isDocumentName(document) || typeof text !== "string") return undefined;
    if (!isCount(part) || !isCount(parts) || part < 1 || part > parts) return undefined;
    return { type: "base", document, part, parts, text };
  },
  ping: ({ at }) => (isTime(at) ? { type: "ping", at } : undefined),
  pong: ({ at, wallMs }) =>
    isTime(at) && isTime(wallMs) ? { type: "pong", at, wallMs } : undefined,
};

function readHeld(value: Members): DocumentHeld | undefined {
  const { document, source, hash = null } = value;
  const vclock = vclockOf(value["vclock"]);
  const clocks = clocksOf(value["clocks"]);
  if (!isDocumentName(document) || vclock === undefined || clocks === undefined) return undefined;
  if (source !== undefined && !isSource(source)) return undefined;
  if (hash !== null && (typeof hash !== "string" || !/^[0-9a-f]{64}$/.test(hash))) return undefined;
  const open = value["open"] ?? 0;
  const alike = value["alike"] ?? [];
  if (!isCount(open) || !isSources(alike)) return undefined;
  return { document, ...present({ source }), vclock, clocks, hash, alike, open };
}

/** The transaction, or an error text. */
function transactionOf(value: unknown): WireTransaction | string {
  const { Source: source, Id: id, Payload: payload } = membersOf(value);
  if (!isSource(source)) return `Source is ${shown(source)}`;
  if (!isCount(id)) return `Id is ${shown(id)}`;
  if (typeof payload !== "string") return `Payload is ${shown(payload)}`;
  // UTF-8 cannot encode a lone surrogate, so memory and disk would otherwise differ.
  return {
    source,
    id,
    payload: loneSurrogates.test(payload) ? replaceLoneSurrogates(payload) : payload,
  };
}

const loneSurrogates = /\p{Surrogate}/u;

function replaceLoneSurrogates(text: string): string {
  return text.replaceAll(/\p{Surrogate}/gu, "\ufffd");
}

/** Parses a vector clock. Returns `undefined` if the value is not one. */
export function vclockOf(value: unknown): VectorClock | undefined {
  if (!isPlainObject(value)) return undefined;
  const entries: [Source, number][] = [];
  for (const [source, count] of Object.entries(value)) {
    if (!isSource(source) || !isCount(count)) return undefined;
    entries.push([source, count]);
  }
  return Object.fromEntries(entries);
}

function clocksOf(value: unknown): PeerClocks | undefined {
  if (!isPlainObject(value)) return undefined;
  const clocks = new Map<Source, ClockOf>();
  for (const [source, given] of Object.entries(value)) {
    if (!isSource(source) || !Array.isArray(given) || given.length !== 3) return undefined;
    const [ms, counter, count] = given as unknown[];
    if (!isCount(ms) || !isCount(counter) || !isCount(count)) return undefined;
    if (ms >= 2 ** 48 || counter >= 2 ** 32) return undefined;
    clocks.set(source, { clock: { ms, counter }, count });
  }
  return clocks;
}

function isSources(value: unknown): value is readonly Source[] {
  return Array.isArray(value) && value.every(isSource);
}

function isCount(value: unknown): value is number {
  return typeof value === "number" && Number.isSafeInteger(value) && value >= 0;
}

function isTime(value: unknown): value is number {
  return typeof value === "number" && Number.isFinite(value);
}

function isPlainObject(value: unknown): value is object {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

function membersOf(value: unknown): Members {
  return isPlainObject(value) ? (value as Members) : {};
}

/** Returns `undefined` if the text is not JSON. */
function parsedJson(text: string): unknown {
  try {
    return JSON.parse(text) as unknown;
  } catch {
    return undefined;
  }
}

function broken(problem: string): Decoded {
  return { kind: "broken", problem };
}
