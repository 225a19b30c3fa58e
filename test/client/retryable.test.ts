/** An error is `retryable` only if a repeat of the call cannot take effect twice (P3, P7). */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { type ErrorCode, errorCodes, errorTable, TrubaError } from "../../src/base/errors.ts";
import { limits } from "../../src/base/limits.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import { VirtualClock } from "../../src/base/time/virtual-clock.ts";
import { Caller, type WriteOptions } from "../../src/client/caller.ts";
import type { CallOptions, Channel } from "../../src/client/channel.ts";

/** The codes after which a program may repeat its call. */
const retryable: readonly ErrorCode[] = [
  // The queue has taken nothing.
  "QUEUEFULL",
  // Refused before the log.
  ...(["REQUESTAHEAD", "OVERLOADED", "DISKFULL", "NOTLEADER", "NOQUORUM", "LOADING"] as const),
  ...(["SHUTTINGDOWN", "STOPPED"] as const),
  // It has not come so far.
  ...(["SLOWREQUEST", "NOCONNECTION", "MAXCONNECTIONS", "DATALOCKED", "MEMORYFULL"] as const),
];

const never = (): never => assert.fail("this test asks for nothing of the kind");

/** Answers each attempt with the next error, and the last one for ever. */
class FailingChannel implements Channel {
  readonly requestIds: (string | undefined)[] = [];
  readonly #codes: ErrorCode[];
  readonly #jumpsAfter: number;
  readonly tasks = never;
  readonly sessions = never;
  readonly watch = never;
  readonly close = never;

  /** `jumpsAfter`: so many attempts later the node's clock is a day ahead. */
  constructor(codes: readonly ErrorCode[], jumpsAfter = Infinity) {
    this.#codes = [...codes];
    this.#jumpsAfter = jumpsAfter;
  }

  readonly call = (_verb: unknown, _request: unknown, options?: CallOptions): Promise<never> => {
    this.requestIds.push(options?.requestId);
    const code = must(this.#codes.length > 1 ? this.#codes.shift() : this.#codes[0]);
    return Promise.reject(new TrubaError(code, "as the test wants it"));
  };

  readonly atomic = (_requests: unknown, options?: CallOptions): Promise<never> =>
    this.call("", "", options);

  readonly serverNowMs = (): number => (this.requestIds.length < this.#jumpsAfter ? 0 : 86_400_000);

  readonly document = (): Promise<never> => this.call("", "");
}

async function errorOf(codes: readonly ErrorCode[], ask: (caller: Caller) => Promise<unknown>) {
  const clock = new VirtualClock();
  const channel = new FailingChannel(codes);
  const caller = new Caller({ channel, clock, random: new SeededRandom(3), timeoutMs: 5_000 });
  let told: unknown;
  ask(caller).catch((error: unknown) => (told = error));
  await clock.advance(6_000);
  assert.ok(told instanceof TrubaError);
  return { error: told, requestIds: channel.requestIds };
}

const push =
  (options?: WriteOptions) =>
  (caller: Caller): Promise<unknown> =>
    caller.call("queue.push", { queue: "default", payload: Buffer.from("x") }, options);

const change = (caller: Caller): Promise<unknown> =>
  caller.document("doc.patch", { document: "notes", patch: "[]" });

suite("retryable (P3, P7)", () => {
  test("it is so of these codes and no others, whose texts say that nothing was done", () => {
    assert.deepEqual(
      errorCodes.filter((code) => errorTable[code].retryable).sort(),
      retryable.toSorted(),
    );
    for (const code of retryable) assert.match(errorTable[code].meaning, /[Nn]othing/, code);
  });

  test("a first attempt that is refused is told as it is", async () => {
    for (const code of errorCodes) {
      const { error } = await errorOf([code], push());
      assert.equal(error.code, code);
      assert.equal(error.retryable, errorTable[code].retryable, code);
    }
  });

  test("after an attempt without an answer no refusal is retryable, for the first one may have been done", async () => {
    for (const code of errorCodes) {
      const { error, requestIds } = await errorOf(["UNKNOWNOUTCOME", code], push());
      // The log has looked for the id before it said that a queue is full.
      assert.equal(error.retryable, code === "QUEUEFULL", code);
      if (errorTable[code].retryable && code !== "QUEUEFULL")
        assert.equal(error.code, "UNKNOWNOUTCOME");
      assert.ok(requestIds.length > 1);
      assert.equal(new Set(requestIds).size, 1, "all attempts have one id");
    }
  });

  test("with a request id of the caller's an unknown outcome is retryable, as long as the id is known", async () => {
    for (const code of ["UNKNOWNOUTCOME", "OVERLOADED", "NOCONNECTION"] as const) {
      const { error, requestIds } = await errorOf(
        ["UNKNOWNOUTCOME", code],
        push({ requestId: "order-17" }),
      );
      assert.deepEqual([error.code, error.retryable], ["UNKNOWNOUTCOME", true]);
      assert.deepEqual([...new Set(requestIds)], ["order-17"]);
    }
    const clock = new VirtualClock();
    const channel = new FailingChannel(["UNKNOWNOUTCOME"]);
    const timeoutMs = 2 * limits.onceWindowMs;
    const caller = new Caller({ channel, clock, random: new SeededRandom(3), timeoutMs });
    const late = assert.rejects(push({ requestId: "order-17" })(caller), {
      code: "UNKNOWNOUTCOME",
      retryable: false,
    });
    await clock.advance(limits.onceWindowMs);
    await late;
  });

  test("a write that may have been done is not sent again when the node's clock has jumped by a day: its id is forgotten", async () => {
    const clock = new VirtualClock();
    const channel = new FailingChannel(["UNKNOWNOUTCOME"], 2);
    const caller = new Caller({ channel, clock, random: new SeededRandom(3), timeoutMs: 5_000 });
    const told = assert.rejects(push({ requestId: "order-17" })(caller), {
      code: "UNKNOWNOUTCOME",
      retryable: false,
    });
    await clock.advance(6_000);
    await told;
    assert.equal(channel.requestIds.length, 2);
  });

  test("a change of a document is not sent again once it may have been made", async () => {
    for (const code of errorCodes) {
      const { error, requestIds } = await errorOf([code, "UNKNOWNOUTCOME"], change);
      assert.ok(requestIds.length <= 2, code);
      assert.equal(error.retryable, error.code === code && errorTable[code].retryable, code);
    }
  });
});
