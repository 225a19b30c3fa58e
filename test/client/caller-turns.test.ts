/** Writes over the client's limit are sent later and in order, unless they are aborted. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { TrubaError } from "../../src/base/errors.ts";
import { limits } from "../../src/base/limits.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import { SystemClock } from "../../src/base/time/system-clock.ts";
import { VirtualClock } from "../../src/base/time/virtual-clock.ts";
import { Caller } from "../../src/client/caller.ts";
import type { Channel } from "../../src/protocol/channel.ts";

const never = (): never => assert.fail("only calls are made");

test("writes above the in-flight limit wait in order, and aborted ones reject immediately", async () => {
  const sent: number[] = [];
  const answers: (() => void)[] = [];
  const others = { atomic: never, document: never, tasks: never, sessions: never, watch: never };
  const channel = {
    ...others,
    serverNowMs: () => 0,
    close: never,
    call: (_verb: unknown, request: { readonly payload: Buffer }) => {
      sent.push(request.payload.readUInt32LE());
      return new Promise((resolve) => answers.push(() => resolve({})));
    },
  } as unknown as Channel;
  const clock = new VirtualClock();
  const caller = new Caller({ channel, clock, random: new SeededRandom(3), timeoutMs: 5_000 });
  const given = new AbortController();
  const most = limits.clientWritesMaxCount;
  const push = (number: number, signal?: AbortSignal): Promise<unknown> => {
    const payload = Buffer.alloc(4);
    payload.writeUInt32LE(number);
    // A push with a key is never batched.
    return caller.call("queue.push", { queue: "default", payload, key: `k${number}` }, { signal });
  };
  const all = Array.from({ length: most + 1 }, (_, number) => push(number));
  const aborted = Promise.all(Array.from({ length: 20_000 }, () => push(most + 1, given.signal)));
  all.push(push(most + 2));
  assert.equal(sent.length, most);
  given.abort(new Error("no longer wanted"));
  await assert.rejects(aborted, /no longer wanted/);
  while (answers.length > 0) {
    for (const answer of answers.splice(0)) answer();
    await new Promise((resolve) => setImmediate(resolve));
  }
  await Promise.all(all);
  assert.deepEqual(sent.slice(-3), [most - 1, most, most + 2]);
});

test("a write without a request id is retried after a rejection, never after a lost response", async () => {
  const ids: unknown[] = [];
  const codes = ["OVERLOADED", "UNKNOWNOUTCOME", "UNKNOWNOUTCOME"] as const;
  const channel = {
    isLossless: true,
    serverNowMs: () => 0,
    call: (_verb: unknown, _request: unknown, { requestId }: { requestId?: string }) => {
      const code = codes[ids.push(requestId) - 1];
      return code === undefined ? Promise.resolve({}) : Promise.reject(new TrubaError(code, code));
    },
  } as unknown as Channel;
  const clock = new SystemClock({ keepsAlive: true });
  const caller = new Caller({ channel, clock, random: new SeededRandom(3), timeoutMs: 60_000 });
  const push = { queue: "default", payload: Buffer.of(1) };
  await assert.rejects(caller.call("queue.push", push), {
    code: "UNKNOWNOUTCOME",
    retryable: false,
  });
  await caller.call("queue.push", push, { requestId: "own" });
  assert.deepEqual(ids, [undefined, undefined, "own", "own"]);
});
