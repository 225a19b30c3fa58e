/** Session reads, served from the current state. */
import { present } from "../../base/present.ts";
import { shown } from "../../base/shown-value.ts";
import type { KindInfo, SessionInfo } from "../../protocol/results/session-results.ts";
import type { RequestOf, ResponseOf } from "../../protocol/verbs/requests.ts";
import { isKindName } from "../../protocol/text-formats.ts";
import type { DeliveredRun } from "../../protocol/verbs/workflow-fields.ts";
import type { Breakers } from "../failures/breakers.ts";
import type { Moment } from "../machine.ts";
import type { MachineContext } from "../notices.ts";
import { reworded } from "../error-wording.ts";
import { errorOf } from "../outcome.ts";
import type { ErrorRows } from "./error-rows.ts";
import type { KindRows } from "./kind-rows.ts";
import type { Pacing } from "./pacing.ts";
import { parseSessionId, sessionIdText } from "./session-id.ts";
import type { SessionIndex } from "./session-index.ts";
import type { SessionNotes } from "./session-notes.ts";
import type { SessionRecords } from "./session-records.ts";
import { noKind, noSession } from "./session-errors.ts";
import type { SessionRow, SessionRows } from "./session-row.ts";

export type SessionReadVerb = "session.get" | "session.list" | "session.kinds";

/** The session machine's tables and their index. */
export interface SessionTables {
  readonly kinds: KindRows;
  readonly rows: SessionRows;
  readonly records: SessionRecords;
  readonly notes: SessionNotes;
  readonly index: SessionIndex;
  readonly pacing: Pacing;
  readonly breakers: Breakers;
  readonly errors: ErrorRows;
  readonly context: MachineContext;
  readonly runs: () => RunLayer;
}

/** The calls that the session machine makes to the workflow layer, for sessions that are runs. */
export interface RunLayer {
  /** Returns the bytes that a delivery carries in addition to the session's records. */
  pendingSignalBytes(number: number): number;
  delivered(number: number, moment: Moment): DeliveredRun;
  /** Called when a delivery ends without a turn, so that a step may have no record. */
  interrupted(number: number): void;
  /** Called when the session has died of `damage`, or else lost its owner too many times. */
  died(number: number, moment: Moment, damage?: string): void;
  /** Returns a run's slot. Also works for a finished run, whose records outlive its session. */
  slotOf(number: number): number;
}

const listDefaultCount = 100;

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
  const signals = notes.signals(found);
  return {
    ...infoOf(found, kinds, notes),
    records: records.read(number, found.recordsCount, "session", session),
    ...(signals.length === 0 ? {} : { signals }),
    ...present({ lastStack: notes.text(number, "stack") }),
  };
}

/** Lists sessions by number, starting after `after`. Throws BADSESSION or NOKIND. */
export function listSessions(
  { rows, kinds, index, notes }: SessionTables,
  { state, kind, tag, failed, createdBeforeMs = Infinity, after, count }: RequestOf<"session.list">,
): ResponseOf<"session.list"> {
  const maxCount = count ?? listDefaultCount;
  const afterNumber = after === undefined ? 0 : parseSessionId(after).number;
  const numbers =
    kind === undefined
      ? ordinaryKinds(kinds).map(({ number }) => number)
      : kindNumbers(kinds, kind);
  const tagBytes = tag === undefined ? undefined : Buffer.from(tag);
  const sessions: SessionInfo[] = [];
  index.each({ state, kinds: numbers }, afterNumber, (number) => {
    if (failed === true && notes.text(number, "reason") === undefined) return true;
    const address = rows.find(number);
    if (tagBytes !== undefined && !rows.hasTag(address, tagBytes)) return true;
    const session = rows.read(address);
    // Numbers rise with log time, so no later session is older.
    if (session.openedAtMs >= createdBeforeMs) return false;
    sessions.push(infoOf(session, kinds, notes));
    return sessions.length < maxCount;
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
  throw errorOf(reworded(noKind(shown(name))));
}

/** Excludes workflow kinds, because the session verbs do not show workflow runs. */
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
