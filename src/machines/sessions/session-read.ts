/** Reads of sessions, from the state as it is now. */
import { TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import { shown } from "../../base/shown-value.ts";
import type { KindInfo, RequestOf, ResponseOf, SessionInfo } from "../../protocol/requests.ts";
import type { DeliveredRun } from "../../protocol/workflow-verbs.ts";
import { checkedCount } from "../checked-count.ts";
import type { Moment } from "../machine.ts";
import type { MachineContext } from "../notices.ts";
import { errorOf } from "../outcome.ts";
import type { KindRows } from "./kind-rows.ts";
import { isKindName } from "./kinds.ts";
import { checkedTag, parseSessionId, sessionIdText } from "./session-id.ts";
import type { SessionIndex } from "./session-index.ts";
import type { SessionNotes } from "./session-notes.ts";
import type { SessionRecords } from "./session-records.ts";
import { noKind, noSession } from "./session-refusals.ts";
import type { SessionRow, SessionRows } from "./session-row.ts";

export type SessionReadVerb = "session.get" | "session.list" | "session.kinds";

/** The tables of the machine, and their index. */
export interface SessionTables {
  readonly kinds: KindRows;
  readonly rows: SessionRows;
  readonly records: SessionRecords;
  readonly notes: SessionNotes;
  readonly index: SessionIndex;
  readonly context: MachineContext;
  readonly runs: () => RunLayer;
}

/** What the sessions machine needs of the layer above it, for the sessions that are runs. */
export interface RunLayer {
  /** Bytes that a delivery has beside the records. */
  inboxBytes(number: number): number;
  delivered(number: number, moment: Moment): DeliveredRun;
  /** The session has died because its owners were lost. */
  died(number: number, moment: Moment): void;
  /** Also of a finished run, whose records outlive its session. */
  slotOf(number: number): number;
}

const listDefaultCount = 100;
const states: readonly unknown[] = ["active", "stored", "dead"];

/** Throws TrubaError BADSESSION, NOSESSION. */
export function getSession(
  { rows, records, kinds, notes }: SessionTables,
  { session }: RequestOf<"session.get">,
): ResponseOf<"session.get"> {
  const { number, tag } = parseSessionId(session);
  const address = rows.find(number);
  if (address === 0 || !rows.hasTag(address, tag) || kinds.isWorkflow(rows.kind(address)))
    throw errorOf(noSession(number, tag.toString("utf8")));
  const found = rows.read(address);
  const signals = notes.signals(number, found.openedAtMs);
  return {
    ...infoOf(found, kinds, notes),
    records: records.read(number, found.recordsCount),
    ...(signals.length === 0 ? {} : { signals }),
  };
}

/** By number, behind that of `after`. Throws TrubaError BADVALUE, BADSESSION, NOKIND. */
export function listSessions(
  { rows, kinds, index, notes }: SessionTables,
  { state, kind, tag, failed, createdBeforeMs = Infinity, after, count }: RequestOf<"session.list">,
): ResponseOf<"session.list"> {
  if (state !== undefined && !states.includes(state))
    throw new TrubaError("BADVALUE", `state is ${shown(state)}; it must be active, stored or dead`);
  const most = checkedCount("count", count ?? listDefaultCount, 1, limits.listMaxCount);
  const behind = after === undefined ? 0 : parseSessionId(after).number;
  const numbers =
    kind === undefined
      ? ordinaryKinds(kinds).map(({ number }) => number)
      : kindNumbers(kinds, kind);
  const tagBytes = tag === undefined ? undefined : checkedTag(tag);
  const sessions: SessionInfo[] = [];
  index.each({ state, kinds: numbers }, behind, (number) => {
    if (failed === true && notes.text(number, "reason") === undefined) return true;
    const address = rows.find(number);
    if (tagBytes !== undefined && !rows.hasTag(address, tagBytes)) return true;
    const session = rows.read(address);
    // Numbers rise with log time, so no later session is older.
    if (session.openedAtMs >= createdBeforeMs) return false;
    sessions.push(infoOf(session, kinds, notes));
    return sessions.length < most;
  });
  return { sessions };
}

export function listKinds({ kinds }: SessionTables): ResponseOf<"session.kinds"> {
  return {
    kinds: ordinaryKinds(kinds).map((row): KindInfo => {
      const { name, node: _node, isCreated: _isCreated, ...settings } = row;
      return { kind: name, ...settings };
    }),
  };
}

/** Throws TrubaError NOKIND. */
export function kindNumbers(kinds: KindRows, name: string): readonly number[] {
  const numbers = isKindName(name) ? kinds.numbersOf(name) : [];
  if (numbers.length > 0) return numbers;
  throw errorOf(noKind(shown(name)));
}

/** The verbs of sessions do not show the runs of workflows. */
function ordinaryKinds(kinds: KindRows): ReturnType<KindRows["all"]> {
  return kinds.all().filter(({ number }) => !kinds.isWorkflow(number));
}

function infoOf(session: SessionRow, kinds: KindRows, notes: SessionNotes): SessionInfo {
  const lastError = notes.text(session.number, "reason");
  return {
    session: sessionIdText(session.number, session.tag),
    kind: kinds.of(session.kind).name,
    state: session.state,
    epoch: session.epoch,
    repeats: session.repeats,
    createdAtMs: session.openedAtMs,
    dueAtMs: session.dueAtMs,
    recordsCount: session.recordsCount,
    bytes: session.bytes,
    ...(lastError === undefined ? {} : { lastError }),
  };
}
