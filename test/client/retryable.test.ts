/** An error is `retryable` only if a repeat of the call cannot take effect twice (P3, P7). */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { type ErrorCode, errorCodes, errorTable, TrubaError } from "../../src/base/errors.ts";
import { limits } from "../../src/base/limits.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import { VirtualClock } from "../../src/base/time/virtual-clock.ts";
import { Caller, type WriteOptions } from "../../src/client/caller.ts";
import type { CallOptions, Channel } from "../../src/protocol/channel.ts";

/** The codes after which a program may repeat its call. */
const retryable: readonly ErrorCode[] = [
  // The queue has accepted nothing.
  "QUEUEFULL",
  // The state machine has skipped the request, and has not stored its id.
  "OUTOFORDER",
  // The request was rejected before it reached the log.
  ...(["REQUESTAHEAD", "OVERLOADED", "DISKFULL", "NOTLEADER", "NOQUORUM", "LOADING"] as const),
  "NOTARCHIVED",
  ...(["SHUTTINGDOWN", "STOPPED"] as const),
  // The request never reached the node's pipeline.
  ...(["SLOWREQUEST", "NOCONNECTION", "MAXCONNECTIONS", "DATALOCKED", "MEMORYFULL"] as const),
];

const never = (): never => assert.fail("this test asks for nothing of the kind");

/** Fails each attempt with the next error code, and repeats the last code forever. */
class FailingChannel implements Channel {
  readonly requestIds: (string | undefined)[] = [];
  readonly #codes: ErrorCode[];
  readonly #jumpsAfter: number;
  readonly tasks = never;
  readonly sessions = never;
  readonly watch = never;
  readonly close = never;

  /** After `jumpsAfter` attempts, the node's clock is a day ahead. */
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
  caller.call("doc.patch", { document: "notes", patch: "[]" });

suite("retryable errors (P3, P7)", () => {
  test("exactly the listed codes are retryable, and their descriptions say that nothing was done", () => {
    assert.deepEqual(
      errorCodes.filter((code) => errorTable[code].retryable).sort(),
      retryable.toSorted(),
    );
    for (const code of retryable)
      assert.match(
        errorTable[code].meaning,
        /[Nn]othing was|was not executed|without executing/,
        code,
      );
  });

  test("an error of the first attempt is passed to the caller unchanged", async () => {
    for (const code of errorCodes) {
      const { error } = await errorOf([code], push());
      assert.equal(error.code, code);
      assert.equal(error.retryable, errorTable[code].retryable, code);
    }
  });

  test("after a lost response only QUEUEFULL is retryable, as the first attempt may have applied", async () => {
    for (const code of errorCodes) {
      const { error, requestIds } = await errorOf(["UNKNOWNOUTCOME", code], push());
      // The state machine looks up the request id before it reports a full queue.
      assert.equal(error.retryable, code === "QUEUEFULL", code);
      if (errorTable[code].retryable && code !== "QUEUEFULL")
        assert.equal(error.code, "UNKNOWNOUTCOME");
      assert.ok(requestIds.length > 1);
      assert.equal(new Set(requestIds).size, 1, "all attempts have one id");
    }
  });

  test("UNKNOWNOUTCOME is retryable with a caller's request id while the node remembers the id", async () => {
    for (const code of ["UNKNOWNOUTCOME", "OVERLOADED", "NOCONNECTION"] as const) {
      const { error, requestIds } = await errorOf(
        ["UNKNOWNOUTCOME", code],
        push({ requestId: "order-17" }),
      );
      assert.deepEqual([error.code, error.retryable], ["UNKNOWNOUTCOME", true]);
      assert.match([...new Set(requestIds)].join(), /^~\S+ 0 order-17$/);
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

  test("a write is not resent after a clock jump that may have expired its request id", async () => {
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

  test("a document change is not resent once it may have been applied", async () => {
    for (const code of errorCodes) {
      const { error, requestIds } = await errorOf([code, "UNKNOWNOUTCOME"], change);
      assert.ok(requestIds.length <= 2, code);
      assert.equal(error.retryable, error.code === code && errorTable[code].retryable, code);
    }
  });
});
