/** A test harness for sessions: applies verbs to a partition's machines and returns outcomes. */
import assert from "node:assert/strict";
import { must } from "../../../src/base/assert.ts";
import type { ErrorCode } from "../../../src/base/errors.ts";
import { type Operation } from "../../../src/machines/operation.ts";
import type { Outcome } from "../../../src/machines/outcome.ts";
import { type Owner, detached } from "../../../src/machines/owner.ts";
import { recordOperation } from "../../../src/machines/records/record-request.ts";
import { type KindSettings, kindDefaults } from "../../../src/machines/sessions/kinds.ts";
import {
  type SessionVerb,
  kindsOperation,
  sessionOperation,
} from "../../../src/machines/sessions/session-operation.ts";
import { sessionResponse } from "../../../src/machines/sessions/session-response.ts";
import { checkedRequest } from "../../../src/protocol/verbs/request-check.ts";
import type { SessionInfo } from "../../../src/protocol/results/session-results.ts";
import type { RequestOf, ResponseOf } from "../../../src/protocol/verbs/requests.ts";
import { BaseReplica, type Group, write } from "../base-replica.ts";

export { type Group, disconnected, due, restarted } from "../base-replica.ts";

/** The initial log time of these tests. It is a whole second. */
export const start = 1_700_000_000_000;

export const alice: Owner = { node: 1, incarnation: 100, connection: 1 };
export const bob: Owner = { node: 1, incarnation: 100, connection: 2 };
export const nobody = detached;

/** Builds a kind without a spread, so due times are predictable. `number` defaults to 1. */
export function kind(name: string, settings: Partial<KindSettings> = {}): KindSettings {
  return { ...kindDefaults, name, number: 1, spreadMs: 0, ...settings };
}

export const setRecord = (key: string, value: string): Operation =>
  recordOperation("record.set", { key, value: Buffer.from(value) });

export function bytes(text: string): Buffer {
  return Buffer.from(text, "latin1");
}

export class SessionReplica extends BaseReplica {
  constructor(options: { indexSeed?: number; kinds?: readonly KindSettings[] } = {}) {
    super(options.indexSeed ?? 7);
    this.moment.timestamp = start;
    if (options.kinds !== undefined) this.apply(kindsOperation(options.kinds, 1));
  }

  /** Advances log time. */
  pass(ms: number): void {
    this.moment.timestamp += ms;
  }

  /** Applies one operation or group in its own batch. */
  apply(operation: Operation | Group, requestId?: string): Outcome {
    write(this.writer, operation, requestId);
    return must(this.commit()[0]);
  }

  operation<V extends SessionVerb>(verb: V, request: RequestOf<V>, owner = alice): Operation {
    return sessionOperation(verb, request, { owner, tag: "t" });
  }

  /** Applies a verb and returns its outcome. */
  outcome<V extends SessionVerb>(verb: V, request: RequestOf<V>, owner = alice): Outcome {
    return this.apply(this.operation(verb, request, owner));
  }

  /** Applies a verb and returns its response. Fails the test on an error. */
  call<V extends SessionVerb>(verb: V, request: RequestOf<V>, owner = alice): ResponseOf<V> {
    const outcome = this.outcome(verb, request, owner);
    if (outcome.kind === "error") assert.fail(`${verb}: ${outcome.code} ${outcome.text}`);
    return sessionResponse(verb, outcome);
  }

  /** Asserts that the verb fails with this code and changes nothing. Returns the error text. */
  refused<V extends SessionVerb>(code: ErrorCode, verb: V, request: RequestOf<V>): string {
    const { digest, rows } = this.state;
    const outcome = this.outcome(verb, request);
    if (outcome.kind !== "error") assert.fail(`${verb} is not refused: ${outcome.kind}`);
    assert.equal(outcome.code, code, outcome.text);
    assert.equal(this.state.digest, digest, "a refused operation changes nothing");
    assert.equal(this.state.rows, rows, "a refused operation changes nothing");
    return outcome.text;
  }

  take(kinds: readonly string[], count = 10, owner = alice) {
    return this.call("session.take", { kinds, count }, owner).sessions;
  }

  /** Takes due sessions and returns their ids. */
  takeIds(...request: Parameters<SessionReplica["take"]>): string[] {
    return this.take(...request).map(({ session }) => session);
  }

  get(session: string): SessionInfo & { readonly texts: readonly string[] } {
    const { records, ...info } = this.stack.sessions.read("session.get", { session });
    return { ...info, texts: records.map((record) => Buffer.from(record).toString("latin1")) };
  }

  list(request: RequestOf<"session.list"> = {}): string[] {
    return this.stack.sessions
      .read("session.list", checkedRequest("session.list", request))
      .sessions.map(({ session }) => session);
  }

  /** Opens a session of kind `mail` for alice, with these records. */
  open(first?: string, ...more: string[]) {
    const data = first === undefined ? {} : { data: bytes(first) };
    const handle = this.call("session.new", { kind: "mail", ...data });
    for (const text of more) this.call("session.append", { ...handle, data: bytes(text) });
    return handle;
  }

  /** Creates a stored session that is due in `afterMs`. */
  stored(afterMs: number, kindName = "mail"): string {
    const handle = this.call("session.new", { kind: kindName });
    assert.equal(this.call("session.store", { ...handle, afterMs }).status, "stored");
    return handle.session;
  }

  /** Creates a dead session. The kind must have `maxRepeats` 1. */
  dead(kindName = "mail"): string {
    const session = this.stored(0, kindName);
    const taken = must(this.take([kindName], 1_000).find((each) => each.session === session));
    const { epoch } = taken;
    assert.equal(this.call("session.store", { session, epoch }).status, "dead");
    return session;
  }
}
