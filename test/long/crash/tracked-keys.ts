/**
 * Tracks the values that a client's keys may have, given its acknowledged and pending writes. No
 * other client writes these keys, and one connection carries all their requests. Therefore every
 * reply has exactly one correct value.
 */
import assert from "node:assert/strict";
import { RespError } from "../../../src/protocol/resp/resp-reply.ts";
import type { RespReply } from "../../../src/protocol/resp/resp-reply.ts";
import { fieldsOf, textOf } from "../../support/processes/client.ts";
import type { Words } from "../../support/processes/client.ts";

/** A record's value, or `undefined` if it does not exist. */
type Value = string | undefined;

export class TrackedKey {
  readonly key: string;
  /** The value after the last acknowledged write. */
  value: Value;
  /** The version of the last acknowledged write, or 0 if its reply did not include one. */
  version = 0;
  /** The value after the last write that was sent. */
  latest: Value;
  /** The value after each pending write, in order. */
  readonly open: Value[] = [];
  /**
   * The version read after the last restart, before any resend, if all pending writes had applied.
   */
  settledVersion: number | undefined;

  constructor(key: string) {
    this.key = key;
  }

  sent(value: Value): void {
    this.latest = value;
    this.open.push(value);
  }

  answered(version: number): void {
    this.value = this.open.shift();
    assert.ok(
      version === 0 || version > this.version,
      `${this.key}: version ${version} after ${this.version}`,
    );
    if (version > 0 || this.value === undefined) this.version = version;
    else this.version = 0;
  }

  /**
   * Checks a RECORD.GET reply after a restart, before any resend. It must hold the last
   * acknowledged value or that of a later write. Returns how many pending writes were applied.
   */
  checkAfterRestart(reply: RespReply): number {
    const { value, version } = found(reply);
    const states = [this.value, ...this.open];
    const at = states.lastIndexOf(value);
    assert.ok(
      at >= 0,
      `${this.key}: ${short(value)} is none of ${states.map(short).join(", ")} (P1)`,
    );
    if (value !== undefined) {
      assert.ok(version >= this.version, `${this.key}: version ${version}, was ${this.version}`);
      if (this.open.length === 0 && this.version > 0)
        assert.equal(version, this.version, `${this.key}: the version of an acknowledged write`);
    }
    this.settledVersion = at === states.length - 1 && value !== undefined ? version : undefined;
    return at;
  }

  /**
   * Checks a RECORD.GET reply when no write is pending. It must hold the last value. If that value
   * existed before the resends, its version must be unchanged, which shows that it was written
   * once.
   */
  checkSettled(reply: RespReply): void {
    const { value, version } = found(reply);
    assert.equal(this.open.length, 0);
    assert.equal(short(value), short(this.value), this.key);
    if (value !== undefined && this.version > 0)
      assert.equal(version, this.version, `${this.key}: version`);
    if (this.settledVersion !== undefined)
      assert.equal(version, this.settledVersion, `${this.key}: a repeated write was applied again`);
    if (value !== undefined) this.version = version;
    this.settledVersion = undefined;
  }

  /** Adopts the stored value. Used for writes without a request id, which are never resent. */
  adopt(reply: RespReply): void {
    const { value, version } = found(reply);
    this.open.length = 0;
    this.value = value;
    this.latest = value;
    this.version = version;
  }
}

function found(reply: RespReply): { value: Value; version: number } {
  const fields = fieldsOf(reply);
  const value = fields.get("value") ?? null;
  return {
    value: Buffer.isBuffer(value) ? value.toString("utf8") : undefined,
    version: Number(fields.get("version")),
  };
}

function short(value: Value): string {
  return value === undefined ? "no record" : `${value.slice(0, 24)} (${value.length})`;
}

/** One request of a client: its commands, and a check of their replies. */
export interface Step {
  readonly name: string;
  readonly commands: readonly Words[];
  /** Whether the step has a request id, and so is resent if it got no reply. */
  readonly repeatable: boolean;
  /** Checks the replies, and marks the step as done. Throws AssertionError on a mismatch. */
  answered(replies: readonly RespReply[]): void;
}

/** SET, with or without a request id. */
export function setStep(target: TrackedKey, value: string, requestId: string | undefined): Step {
  target.sent(value);
  const id = requestId === undefined ? [] : ["REQUEST", requestId];
  return {
    name: `SET ${target.key}`,
    commands: [["SET", target.key, value, ...id]],
    repeatable: requestId !== undefined,
    answered: ([reply]) => {
      assert.equal(answer(reply), "OK");
      target.answered(0);
    },
  };
}

/** RECORD.SET NX of a missing key. The reply must be "created", even for a resend. */
export function createStep(target: TrackedKey, value: string, requestId: string): Step {
  target.sent(value);
  return {
    name: `RECORD.SET NX ${target.key}`,
    commands: [["RECORD.SET", target.key, value, "NX", "REQUEST", requestId]],
    repeatable: true,
    answered: ([reply]) => target.answered(writtenVersion(reply, "created")),
  };
}

/** RECORD.SET with the current version as its condition. A second application would conflict. */
export function advanceStep(target: TrackedKey, value: string, requestId: string): Step {
  const status = target.value === undefined ? "created" : "updated";
  const version = String(target.version);
  target.sent(value);
  return {
    name: `RECORD.SET IFVERSION ${version} ${target.key}`,
    commands: [["RECORD.SET", target.key, value, "IFVERSION", version, "REQUEST", requestId]],
    repeatable: true,
    answered: ([reply]) => target.answered(writtenVersion(reply, status)),
  };
}

/** DEL of an existing record. The reply must be 1, even for a resend. */
export function deleteStep(target: TrackedKey, requestId: string): Step {
  target.sent(undefined);
  return {
    name: `DEL ${target.key}`,
    commands: [["DEL", target.key, "REQUEST", requestId]],
    repeatable: true,
    answered: ([reply]) => {
      assert.equal(answer(reply), "1", `DEL ${target.key} of an existing record`);
      target.answered(0);
    },
  };
}

/** Sets several keys to one value in an atomic group. */
export function groupStep(targets: readonly TrackedKey[], value: string, requestId: string): Step {
  for (const target of targets) target.sent(value);
  return {
    name: `MULTI ${targets.map(({ key }) => key).join(" ")}`,
    commands: [
      ["MULTI"],
      ...targets.map(({ key }) => ["SET", key, value]),
      ["REQUEST", requestId],
      ["EXEC"],
    ],
    repeatable: true,
    answered: (replies) => {
      assert.equal(
        answer(replies.at(-1)),
        `[${"OK ".repeat(targets.length)}OK]`,
        "EXEC: each SET and the request id",
      );
      for (const target of targets) target.answered(0);
    },
  };
}

/** GET after the writes that were sent. It must return the last one's value. */
export function readStep(target: TrackedKey): Step {
  const expected = target.latest;
  return {
    name: `GET ${target.key}`,
    commands: [["GET", target.key]],
    repeatable: false,
    answered: ([reply]) => {
      const value = Buffer.isBuffer(reply) ? reply.toString("utf8") : undefined;
      assert.ok(!(reply instanceof RespError), answer(reply));
      assert.equal(short(value), short(expected), `GET ${target.key} (P2)`);
    },
  };
}

function answer(reply: RespReply | undefined): string {
  return textOf(reply ?? null);
}

function writtenVersion(reply: RespReply | undefined, status: string): number {
  assert.ok(Array.isArray(reply), answer(reply));
  const fields = fieldsOf(reply);
  assert.equal(textOf(fields.get("status") ?? null), status, "status of an uncontended write");
  return Number(fields.get("version"));
}
