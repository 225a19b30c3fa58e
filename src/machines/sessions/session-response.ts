/** Converts the outcomes of session operations to responses. */
import { must } from "../../base/assert.ts";
import { TrubaError } from "../../base/errors.ts";
import { present } from "../../base/present.ts";
import type { ResponseOf } from "../../protocol/verbs/requests.ts";
import type { Outcome, SessionOutcome } from "../outcome.ts";
import type { SessionVerb } from "./session-operation.ts";

/** `outcome` must come from an operation of this verb, and must not be an error. */
export function sessionResponse<V extends SessionVerb>(verb: V, outcome: Outcome): ResponseOf<V>;
export function sessionResponse(verb: SessionVerb, outcome: Outcome): object {
  switch (verb) {
    case "session.new": {
      const { session, epoch } = sessionOutcome(outcome);
      return { session, epoch } satisfies ResponseOf<"session.new">;
    }
    case "session.append":
    case "session.replace": {
      const { recordsCount, bytes, signals } = sessionOutcome(outcome);
      return {
        recordsCount,
        bytes,
        ...present({ signals }),
      } satisfies ResponseOf<"session.append">;
    }
    case "session.reclaim":
    case "session.touch": {
      const { dueAtMs, signals } = sessionOutcome(outcome);
      return { dueAtMs, ...present({ signals }) } satisfies ResponseOf<"session.touch">;
    }
    case "session.turn": {
      const { status, dueAtMs, recordsCount, bytes, signals } = sessionOutcome(outcome);
      const hasLeft = status === "stored" || status === "dead" || status === "deleted";
      const state = { status: hasLeft ? status : "active", dueAtMs, recordsCount, bytes } as const;
      return { ...state, ...present({ signals }) } satisfies ResponseOf<"session.turn">;
    }
    case "session.delete": {
      const { signals } = sessionOutcome(outcome);
      return { deleted: true, ...present({ signals }) } satisfies ResponseOf<"session.delete">;
    }
    case "session.store":
    case "session.revive": {
      const { status, dueAtMs } = sessionOutcome(outcome);
      return {
        status: status === "dead" ? "dead" : "stored",
        dueAtMs,
      } satisfies ResponseOf<"session.store">;
    }
    case "session.signal":
      return { woken: sessionOutcome(outcome).status === "stored" };
    case "session.closekind":
      return { closed: hasChanged(outcome) };
    case "session.createkind":
      return { created: hasChanged(outcome) };
    case "session.remove":
      return { removed: hasChanged(outcome) };
    case "session.take": {
      const { sessions } = must(outcome.kind === "sessions" ? outcome : undefined);
      return { sessions } satisfies ResponseOf<"session.take">;
    }
    case "session.get":
    case "session.list":
    case "session.kinds":
      throw new TrubaError("NOTSUPPORTED", `${verb} is a read and has no outcome`);
    default:
      return verb satisfies never;
  }
}

function hasChanged(outcome: Outcome): boolean {
  return outcome.kind === "count" && outcome.count > 0;
}

function sessionOutcome(outcome: Outcome): SessionOutcome {
  return must(outcome.kind === "session" ? outcome : undefined, "expected a session outcome");
}
