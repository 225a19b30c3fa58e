/** Which failures the circuit breaker counts against the work, and when it allows probes. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { limits } from "../../src/base/limits.ts";
import { VirtualClock } from "../../src/base/time/virtual-clock.ts";
import { Breaker, type HandlerFault } from "../../src/delivery/breaker.ts";
import { FailedReply } from "../../src/delivery/failed-reply.ts";

function breakerOf() {
  const clock = new VirtualClock();
  const breaker = new Breaker(clock, () => {});
  const begin = async (key: string) => (await clock.advance(1), breaker.sent(key));
  const fail = async (key: string, trouble: HandlerFault = "unavailable", retryAfterMs = 0) =>
    breaker.failed(await begin(key), { trouble, retryAfterMs, reason: trouble }).counts;
  const succeed = async (key: string) => breaker.answered(await begin(key), true);
  return { clock, breaker, begin, fail, succeed };
}

suite("the circuit breaker", () => {
  test("a 503 counts as an attempt if it recurs after later work has succeeded", async () => {
    const { breaker, fail, succeed } = breakerOf();
    assert.deepEqual([await fail("a"), await fail("a")], [false, false]);
    await succeed("b");
    for (let i = 0; i < 9; i++) assert.equal(await fail("a"), true);
    assert.equal(breaker.isOpen, false, "suspect work does not open it");
  });

  test("work is not suspect after an earlier request's success, or if its failure was a 429", async () => {
    const { breaker, begin, fail, succeed } = breakerOf();
    const draining = await begin("b");
    await fail("a");
    breaker.answered(draining, true);
    assert.equal(await fail("a"), false);
    await fail("c", "throttled");
    await succeed("d");
    assert.equal(await fail("c"), false);
  });

  test("while the breaker is open only timeouts count as attempts, even for suspect work", async () => {
    const { breaker, fail, succeed } = breakerOf();
    await fail("a");
    await succeed("b");
    for (const key of "cdefg") await fail(key);
    assert.deepEqual([breaker.reason, await fail("a")], ["unavailable", false]);
    assert.equal(await fail("h", "unanswered"), true);
  });

  test("probe intervals double from 250 ms to 5 s, and Retry-After extends one", async () => {
    const { clock, breaker, fail } = breakerOf();
    await fail("a", "unreachable");
    for (const ms of [250, 500, 1_000, 2_000, 4_000, 5_000, 60_000]) {
      if (ms === 60_000) await fail("a", "deferred", ms);
      await clock.advance(ms - 1);
      assert.equal(breaker.mayProbe, false);
      await clock.advance(1);
      assert.equal(breaker.mayProbe, true);
      breaker.probed();
    }
  });

  test("probe intervals start again from 250 ms after the breaker has closed", async () => {
    const { clock, breaker, fail, succeed } = breakerOf();
    for (const outage of ["first", "second"]) {
      await fail("a", "unreachable");
      for (const ms of [250, 500, 1_000]) {
        await clock.advance(ms - 1);
        assert.equal(breaker.mayProbe, false, `before ${ms} ms in the ${outage} outage`);
        await clock.advance(1);
        assert.equal(breaker.mayProbe, true, `after ${ms} ms in the ${outage} outage`);
        breaker.probed();
      }
      await succeed("a");
      assert.equal(breaker.isOpen, false);
    }
  });
});

const reasonOf = (body: string) =>
  new FailedReply({ status: 500, body: Buffer.from(body) }, 0).message;

suite("FailedReply", () => {
  test("Retry-After gives the wait in seconds, or as a date that is measured from now", () => {
    const nowMs = Date.UTC(2030, 0, 1, 12);
    for (const [retryAfter, waitMs] of [
      ["90", 90_000],
      ["Tue, 01 Jan 2030 12:01:30 GMT", 90_000],
      ["Tue, 01 Jan 2030 11:59:00 GMT", 0],
      ["Wed, 01 Jan 2031 12:00:00 GMT", limits.handlerWaitMaxMs],
      ["soon", 0],
    ] as const) {
      const reply = new FailedReply({ status: 429, retryAfter, body: Buffer.alloc(0) }, nowMs);
      assert.equal(reply.retryAfterMs, waitMs, retryAfter);
    }
  });

  test("a failure reason extracts the message from JSON or HTML, and escapes control characters", () => {
    const filler = "x".repeat(5_000);
    assert.match(reasonOf(JSON.stringify({ stack: filler, message: "no stock" })), /no stock/);
    assert.match(reasonOf(`<script>${filler}</script><h1>no stock</h1>`), /500: no stock$/);
    assert.match(reasonOf("no\n\u001b[2Jstock"), /500: no \\u001b\[2Jstock$/);
    assert.equal(Buffer.byteLength(reasonOf(filler)), 1_024);
  });
});
