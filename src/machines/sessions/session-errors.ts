/**
 * Errors of session operations. Their texts are stored under request ids and affect the digest, so
 * they must depend only on the state and must never be reworded.
 */
import { limits } from "../../base/limits.ts";
import { type ErrorOutcome, errorOutcome } from "../outcome.ts";
import type { KindSettings } from "./kinds.ts";
import { sessionIdText } from "./session-id.ts";
import type { SessionRow } from "./session-row.ts";

export function noSession(number: number, tag: string): ErrorOutcome {
  return errorOutcome("NOSESSION", `there is no session ${sessionIdText(number, tag)}`);
}

export function otherKind(session: SessionRow, kind: KindSettings, wanted: string): ErrorOutcome {
  const id = sessionIdText(session.number, session.tag);
  return errorOutcome("NOSESSION", `session ${id} has kind ${kind.name}, not ${wanted}`);
}

export function signalled(session: SessionRow, waiting: number, seen: number): ErrorOutcome {
  const id = sessionIdText(session.number, session.tag);
  return errorOutcome("SIGNALLED", `session ${id} has ${waiting} signals; ${seen} were seen`);
}

export function numberTaken(name: string, other: KindSettings): ErrorOutcome {
  const text = `kind ${name} cannot have number ${other.number}, which kind ${other.name} has`;
  return errorOutcome("EXISTS", text);
}

export function tooManyKinds(name: string): ErrorOutcome {
  const text = `kind ${name} is not created: there are ${limits.kindsMaxCount} kinds, the limit`;
  return errorOutcome("TOOMANY", text);
}

export function noKind(name: string): ErrorOutcome {
  return errorOutcome("NOKIND", `there is no kind of sessions named ${name}`);
}

export function kindClosed(name: string): ErrorOutcome {
  return errorOutcome("KINDCLOSED", `kind ${name} is closed: it has no new sessions`);
}

export function fenced(session: SessionRow, epoch: number): ErrorOutcome {
  const id = sessionIdText(session.number, session.tag);
  const text =
    session.state === "active"
      ? `session ${id} has epoch ${session.epoch}; the request's is ${epoch}`
      : `session ${id} was stored; epoch ${epoch} no longer has it`;
  return errorOutcome("FENCED", text);
}

export function repeatLimit(session: SessionRow): ErrorOutcome {
  const id = sessionIdText(session.number, session.tag);
  return errorOutcome("REPEATLIMIT", `session ${id} is dead after ${session.repeats} repeats`);
}

export function notDead(session: SessionRow): ErrorOutcome {
  const id = sessionIdText(session.number, session.tag);
  return errorOutcome("NOTDEAD", `session ${id} is ${session.state}, not dead`);
}

export function tooLong(id: string, bytes: number, kind: KindSettings): ErrorOutcome {
  return errorOutcome(
    "SESSIONTOOLONG",
    `${id} would be ${bytes} bytes; kind ${kind.name} allows ${kind.maxBytes}`,
  );
}

export function tooManyRecords(session: SessionRow, maxCount: number): ErrorOutcome {
  const id = sessionIdText(session.number, session.tag);
  return errorOutcome(
    "SESSIONTOOLONG",
    `session ${id} has ${session.recordsCount} records; the limit is ${maxCount}`,
  );
}
