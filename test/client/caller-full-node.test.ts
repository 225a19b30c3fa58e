/** The request ids of a write that waits for a full node, on a scripted channel. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { type ErrorCode, TrubaError } from "../../src/base/errors.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import { VirtualClock } from "../../src/base/time/virtual-clock.ts";
import { Caller, type FullNodeWait } from "../../src/client/caller.ts";
import { repeatMaxMs } from "../../src/client/request-ids.ts";
import type { CallOptions, Channel } from "../../src/protocol/channel.ts";

/** The first attempt gets no response. Later ones get `node.code`, unless that is cleared. */
function waiting(code: ErrorCode, onFull: (refusal: unknown) => void = () => {}) {
  const clock = new VirtualClock();
  const node: { code: ErrorCode | undefined } = { code };
  const ids: unknown[] = [];
  const call = async (_verb: unknown, _request: unknown, { requestId }: CallOptions) => {
    if (ids.push(requestId) === 1) throw new TrubaError("UNKNOWNOUTCOME", "no response");
    if (node.code !== undefined) throw new TrubaError(node.code, "refused");
    return {};
  };
  const channel = { call, serverNowMs: () => 0 } as unknown as Channel;
  const caller = new Caller({ channel, clock, random: new SeededRandom(1), timeoutMs: 5_000 });
  const append = (fullWait?: FullNodeWait) =>
    caller.call("session.append", { session: "s", epoch: 1, data: Buffer.of(1) }, { fullWait });
  const outcome = caller.whileFull(append, onFull).then(
    () => "applied",
    (error: TrubaError) => error.code,
  );
  /** Checks that all attempts had one id, which the next write lets the node forget. */
  const assertOneId = async () => {
    assert.equal(new Set(ids).size, 1);
    node.code = undefined;
    await append();
    assert.match(String(ids.at(-1)), /~2~0$/);
  };
  return { clock, node, outcome, assertOneId };
}

for (const code of ["DISKFULL", "MEMORYFULL", "OVERLOADED"] as const)
  test(`a write without a response keeps its id for as long as it gets ${code}`, async () => {
    const reported = new Set();
    const { clock, node, outcome, assertOneId } = waiting(code, (error) =>
      reported.add((error as TrubaError).code),
    );
    await clock.advance(60_000);
    node.code = undefined;
    await clock.advance(5_000);
    assert.deepEqual([await outcome, ...reported], ["applied", code]);
    await assertOneId();
  });

test("a write without a response is not repeated once the node may have forgotten its id", async () => {
  const { clock, outcome, assertOneId } = waiting("DISKFULL");
  await clock.advance(repeatMaxMs + 5_000);
  assert.equal(await outcome, "UNKNOWNOUTCOME");
  await assertOneId();
});

for (const [why, errorOf] of Object.entries({
  "its worker stops": (refusal: unknown) => refusal,
  "its session is lost": () => new TrubaError("FENCED", "lost"),
}))
  test(`the outcome of a write without a response stays unknown if ${why}`, async () => {
    const { clock, outcome, assertOneId } = waiting("DISKFULL", (refusal) => {
      throw errorOf(refusal);
    });
    await clock.advance(5_000);
    assert.equal(await outcome, "UNKNOWNOUTCOME");
    await assertOneId();
  });
