/**
 * Checks the owners of sessions. An old epoch never writes, and no session is handed out early or
 * while it has an owner. A late owner may write until the next delivery, and each silence doubles
 * the next timeout. Repeats are counted, and a store reports the true due time. Only certain
 * violations are reported.
 */
import { must } from "../../../src/base/assert.ts";
import { SimulationError } from "../../node-state.ts";
import { isDoubled } from "./queue-leases.ts";
import type { Holding, Session, SessionFacts, Write } from "./session-facts.ts";
import { textOfCall, told } from "../workloads/state-call.ts";

/** Throws SimulationError. */
export function checkOwners(facts: SessionFacts): void {
  for (const session of facts.sessions.values()) {
    for (const write of session.writes) {
      if (write.verdict === "done") checkFenced(facts, session, write);
      if (write.code === "FENCED" || write.code === "NOSESSION")
        checkRefused(facts, session, write);
      if (write.code === "REPEATLIMIT") checkDead(session, write);
      if (write.verb === "session.store" && write.outcome !== undefined)
        checkStored(facts, session, write);
    }
    for (const [at, holding] of session.holdings.entries()) {
      if (at > 0) checkHandover(facts, session, must(session.holdings[at - 1]), holding);
      checkEnded(session, holding);
      checkSilence(facts, session, holding, session.holdings.slice(0, at));
    }
  }
}

/** A successful write must precede every later epoch of its session. */
function checkFenced(facts: SessionFacts, session: Session, write: Write): void {
  const { above } = facts.numbers(write.call, session);
  for (const { epoch, call } of session.holdings) {
    if (epoch <= write.epoch || epoch > above) continue;
    throw new SimulationError(
      `P4: not fenced: a write with epoch ${write.epoch} of session ${session.id} was done after epoch ${epoch}: ${textOfCall(write.call)}; ${textOfCall(call)}`,
    );
  }
  for (const other of session.writes) {
    if (other === write || other.epoch !== write.epoch || other.verdict !== "done") continue;
    const ends = other.verb === "session.store" || other.verb === "session.delete";
    if (!ends || knownBy(other) >= write.call.invoked || other.call === write.call) continue;
    throw new SimulationError(
      `P4: not fenced: a write with epoch ${write.epoch} of session ${session.id} was done after ${textOfCall(other.call)}: ${textOfCall(write.call)}`,
    );
  }
}

/** One epoch stores or deletes a session once, and a deleted session never returns. */
function checkEnded(session: Session, { epoch }: Holding): void {
  const ends = session.writes.filter(
    (one) =>
      one.epoch === epoch &&
      one.verdict === "done" &&
      (one.verb === "session.store" || one.verb === "session.delete"),
  );
  if (ends.length > 1)
    throw new SimulationError(
      `P4: session ${session.id} was released twice with epoch ${epoch}: ${ends.map(({ call }) => textOfCall(call)).join(" and ")}`,
    );
}

/** A fenced write needs an event that changed the session's epoch. */
function checkRefused(facts: SessionFacts, session: Session, write: Write): void {
  const holding = session.holdings.find(({ epoch }) => epoch === write.epoch);
  const by = knownBy(write);
  if (holding === undefined || mayBeReleased(session, holding, by, write)) return;
  const { below } = facts.numbers(write.call, session);
  const isLater = ({ epoch, call }: Holding): boolean =>
    epoch > write.epoch && epoch < below && call.invoked < by;
  if (session.holdings.some(isLater)) return;
  if (mustResume(facts, session, holding, by))
    throw new SimulationError(
      `P4: session ${session.id} has had no owner since epoch ${write.epoch}, and a write with it was refused: ${textOfCall(write.call)}; it came from ${textOfCall(holding.call)}`,
    );
  if (mayHaveEnded(facts, session, holding, by, write)) return;
  const latest = facts.world.times.latest(session.partition, below);
  const until = silentAt(facts, session, holding, write);
  if (latest >= until) return;
  throw new SimulationError(
    `P4: session ${session.id} has epoch ${write.epoch} until ${until}, and a write with it was refused by ${latest}: ${textOfCall(write.call)}; it came from ${textOfCall(holding.call)}`,
  );
}

/** Whether a session that the node has taken from this owner is certainly stored until `by`. */
function mustResume(facts: SessionFacts, session: Session, holding: Holding, by: number): boolean {
  const { kind, partition } = session;
  return (
    facts.world.times.hasRule(partition, holding.epoch, "lateResults") === true &&
    !facts.world.ownerStopped(holding.call) &&
    (kind.maxRepeats === 0 || holding.repeats < kind.maxRepeats) &&
    facts.ghosts(kind.name, by) === 0
  );
}

/** The silence timeout is the kind's, doubled for each one that has passed before. */
function checkSilence(
  facts: SessionFacts,
  session: Session,
  { epoch, silenceMs, by, call }: Holding,
  earlier: readonly Holding[],
): void {
  const { id, kind, partition, opened, writes, revivals } = session;
  const { times } = facts.world;
  const isOpeningKnown = opened !== undefined && session.holdings[0]?.call === opened;
  let least = 0;
  let most = facts.ghosts(kind.name, by) + (isOpeningKnown ? 0 : 1);
  for (const before of earlier) {
    const hasRule = times.hasRule(partition, before.epoch, "lateResults");
    if (hasRule === true && !mayHaveEnded(facts, session, before, by)) least++;
    // Each write may resume the ownership, and so begins a timeout that can pass.
    const own = writes.filter((one) => one.epoch === before.epoch);
    const store = own.find(({ verb, verdict }) => verb === "session.store" && verdict === "done");
    const endedByMs = times.latest(partition, store?.outcome?.epoch ?? epoch);
    const beginnings = own
      .filter((one) => one !== store)
      .map((one) => Math.max(before.epoch, facts.numbers(one.call, session).above));
    most += [before.epoch, ...beginnings].filter(
      (number) => times.earliest(partition, number) + before.silenceMs <= endedByMs,
    ).length;
  }
  // A session that dies forgets its timeouts.
  if (revivals.length > 0) least = 0;
  if (times.hasRule(partition, epoch, "lateResults") === false) most = 0;
  if (isDoubled(silenceMs, kind.silenceMs, { least, most })) return;
  throw new SimulationError(
    `P4: session ${id} got a silence timeout of ${silenceMs} ms; its kind has ${kind.silenceMs} ms, and ${least} to ${most} timeouts had passed: ${textOfCall(call)}`,
  );
}

/** Whether anything other than the silence timeout may have ended the ownership by moment `by`. */
function mayHaveEnded(
  facts: SessionFacts,
  session: Session,
  holding: Holding,
  by: number,
  but?: Write,
): boolean {
  if (!holding.detached && facts.world.ownerEnded(holding.call) < by) return true;
  return mayBeReleased(session, holding, by, but);
}

function mayBeReleased(session: Session, holding: Holding, by: number, but?: Write): boolean {
  return session.writes.some(
    (one) =>
      one !== but &&
      one.epoch === holding.epoch &&
      one.verdict !== "refused" &&
      one.call.invoked < by &&
      (one.verb === "session.store" || one.verb === "session.delete"),
  );
}

/** The earliest log time at which the session can count as hung, given its owner's writes. */
function silentAt(facts: SessionFacts, session: Session, holding: Holding, until?: Write): number {
  let at = facts.world.times.earliest(session.partition, holding.epoch) + holding.silenceMs;
  for (const { epoch, outcome, verb, call } of session.writes) {
    if (epoch !== holding.epoch || outcome === undefined) continue;
    if (verb === "session.store" || verb === "session.delete") continue;
    // Skip writes concurrent with the rejected one, since their order is unknown.
    const what = told(call);
    if (until !== undefined && (what.kind !== "done" || what.by >= until.call.invoked)) continue;
    at = Math.max(at, outcome.dueAtMs);
  }
  return at;
}

/** Checks the handover between two consecutive known owners. */
function checkHandover(
  facts: SessionFacts,
  session: Session,
  before: Holding,
  after: Holding,
): void {
  const { id, kind, partition } = session;
  const text = (): string => `${textOfCall(before.call)}; then ${textOfCall(after.call)}`;
  const ghosts = facts.ghosts(kind.name, after.by);
  const revived = session.revivals.some(({ invoked }) => invoked < after.by);
  const runsOnce =
    kind.maxRepeats === 1 && facts.world.times.hasRule(partition, before.epoch, "singleAttempts");
  const counted = facts.world.ownerStopped(before.call) && !runsOnce ? 0 : 1;
  const [least, most] = [revived ? 1 : before.repeats + counted, before.repeats + 1 + ghosts];
  if (
    after.repeats < least ||
    after.repeats > most ||
    (kind.maxRepeats > 0 && after.repeats > kind.maxRepeats)
  )
    throw new SimulationError(
      `P4: session ${id} was delivered as repeat ${after.repeats}; earlier deliveries imply ${least} to ${most}, of ${kind.maxRepeats} at most: ${text()}`,
    );
  const latest = facts.world.times.latest(partition, after.epoch);
  const end = session.writes.find(
    ({ epoch, verdict, verb }) =>
      epoch === before.epoch &&
      verdict === "done" &&
      (verb === "session.store" || verb === "session.delete"),
  );
  if (end?.verb === "session.delete")
    throw new SimulationError(
      `P4: deleted, and back: session ${id}: ${textOfCall(end.call)}; ${textOfCall(after.call)}`,
    );
  for (const { call, verb, epoch } of session.writes)
    if (verb === "session.delete" && epoch === before.epoch && call.group)
      facts.world.evidence.didNot(
        call,
        "P4: deleted, and back",
        () => `session ${id} was given out later: ${textOfCall(after.call)}`,
      );
  if (end !== undefined) {
    const { dueAtMs, status } = must(end.outcome);
    if (status === "dead" && revived) return;
    if (status === "dead")
      throw new SimulationError(
        `P4: dead, and back: session ${id}: ${textOfCall(end.call)}; ${textOfCall(after.call)}`,
      );
    if (latest >= dueAtMs) return;
    throw new SimulationError(
      `P4: early: session ${id} was stored until ${dueAtMs} and given out by ${latest}: ${textOfCall(end.call)}; ${textOfCall(after.call)}`,
    );
  }
  if (mayHaveEnded(facts, session, before, after.by)) return;
  const until = silentAt(facts, session, before) + (revived ? 0 : kind.delayMs);
  if (latest >= until) return;
  throw new SimulationError(
    `P4: two owners: session ${id} is not hung before ${until}, and was given to somebody else by ${latest}: ${text()}`,
  );
}

/** Checks a store's due time, and whether the session had to die. */
function checkStored(
  facts: SessionFacts,
  session: Session,
  { epoch, outcome, afterMs, call }: Write,
): void {
  const { id, kind, partition, holdings } = session;
  const { status, dueAtMs, epoch: number } = must(outcome);
  const repeats = holdings.find((one) => one.epoch === epoch)?.repeats;
  const mustDie = repeats !== undefined && kind.maxRepeats > 0 && repeats >= kind.maxRepeats;
  if (repeats !== undefined && (status === "dead") !== mustDie)
    throw new SimulationError(
      `P4: session ${id} with ${repeats} repeats of ${kind.maxRepeats} is ${status} after it was stored: ${textOfCall(call)}`,
    );
  if (status === "dead") return;
  const { times } = facts.world;
  const least = times.earliest(partition, number) + (afterMs ?? kind.delayMs);
  const most = times.latest(partition, number) + (afterMs ?? kind.delayMs + kind.spreadMs) + 999;
  const whole =
    dueAtMs % 1_000 === 0 || afterMs === 0 || (afterMs === undefined && kind.delayMs === 0);
  if (dueAtMs >= least && dueAtMs <= most && whole) return;
  throw new SimulationError(
    `P4: session ${id} was stored until ${dueAtMs}; it must be a whole second from ${least} to ${most}: ${textOfCall(call)}`,
  );
}

/** A session dies only when it is stored after its last repeat. */
function checkDead({ id, kind }: Session, { call }: Write): void {
  if (kind.maxRepeats > 0) return;
  throw new SimulationError(
    `P4: session ${id} has kind ${kind.name} with no repeat limit, but a write got REPEATLIMIT: ${textOfCall(call)}`,
  );
}

function knownBy({ call }: Write): number {
  const what = told(call);
  return what.kind === "done" ? what.by : Infinity;
}
