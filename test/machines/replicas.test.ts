/**
 * Applies random requests to a replica that never restarts, a replica that does, and the model. All
 * three must agree on outcomes, and the replicas on digests and deadlines.
 */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../src/base/assert.ts";
import type { Outcome } from "../../src/machines/outcome.ts";
import { type Draws, forSeedsAsync } from "../state/draws.ts";
import { Model } from "./model.ts";
import {
  type Batch,
  type Request,
  type SimpleRequest,
  Replica,
  due,
  forget,
  get,
  group,
  outcomesText,
  remove,
  set,
  upgrade,
  versionSeven,
} from "./replica.ts";
import { DiskReplica } from "./disk-replica.ts";
import { byRound } from "../support/round.ts";

const start = 1_700_000_000_000;

/** Generates client requests: new ones, repeats, and ids that are too old or too far ahead. */
class Clients {
  readonly draws: Draws;
  #sent: Request[] = [];
  #ids = 0;
  /** The library's unsettled requests by id, with their numbers and send times. */
  readonly #open = new Map<string, { readonly number: number; readonly ms: number }>();
  readonly #isReleased: boolean;

  constructor(draws: Draws, isReleased: boolean) {
    this.draws = draws;
    this.#isReleased = isReleased;
  }

  next(timestamp: number, number: number): Request {
    const { draws } = this;
    if (this.#sent.length > 0 && draws.oneIn(3)) {
      // Usually repeats a recent request.
      const from = draws.oneIn(3) ? 0 : Math.max(0, this.#sent.length - 20);
      const sent = must(this.#sent[from + draws.below(this.#sent.length - from)]);
      // The library never repeats a request that is settled or older than nine minutes.
      const ageMs = timestamp - (this.#open.get(sent.id ?? "")?.ms ?? 0);
      if (sent.id?.startsWith("~") === true && ageMs > 540_000) return this.#body(number);
      return draws.oneIn(10) ? { ...this.#body(number), id: must(sent.id) } : sent;
    }
    const body = this.#body(number);
    if (draws.oneIn(3)) return body;
    const request = { ...body, id: this.#newId(timestamp) };
    this.#sent.push(request);
    return request;
  }

  #newId(timestamp: number): string {
    const { draws } = this;
    this.#ids++;
    if (!this.#isReleased && draws.oneIn(3)) return this.#libraryId(timestamp);
    if (draws.oneIn(4)) return `request ${this.#ids}`.padEnd(draws.pick([0, 36, 64]), "-");
    const ahead = draws.pick([
      0, 0, 0, -5, -500, -61_000, -599_950, -700_000, 59_999, 60_000, 60_001,
    ]);
    return versionSeven(timestamp + ahead - draws.below(300), this.#ids);
  }

  /** Returns a new library id. First settles some open requests, including all old ones. */
  #libraryId(timestamp: number): string {
    for (const [id, { ms }] of this.#open)
      if (ms < timestamp - 200_000 || this.draws.oneIn(4)) this.#open.delete(id);
    const floor = Math.min(this.#ids, ...[...this.#open.values()].map(({ number }) => number));
    const id = `~a-client-of-16-c~${this.#ids}~${this.#ids - floor}`;
    this.#open.set(id, { number: this.#ids, ms: timestamp });
    return id;
  }

  #body(number: number): Request {
    const { draws } = this;
    if (!draws.oneIn(4)) return this.#simple(number);
    return group(...Array.from({ length: draws.below(6) }, () => this.#simple(number)));
  }

  #simple(number: number): SimpleRequest {
    const { draws } = this;
    const key = draws.pick(["a", "b", "c", "d", "tagged key of more bytes", "e", "f"]);
    const version = draws.oneIn(3) ? 0 : Math.max(0, number - draws.below(6));
    if (draws.oneIn(5)) return get(key);
    if (draws.oneIn(4)) return draws.oneIn(3) ? remove(key, version) : remove(key);
    const condition = draws.pick(["none", "none", "none", "nx", "xx", "version"] as const);
    const expiryMs = draws.oneIn(3) ? draws.pick([1, 10, 1_000, 100_000]) : 0;
    const value = "v".repeat(draws.oneIn(20) ? draws.below(3_000) : draws.below(30));
    return set(key, value, { condition, version: condition === "version" ? version : 0, expiryMs });
  }
}

/**
 * Serializes outcomes without the details that the model lacks: the error texts for rejected
 * request ids, and the number of expired rows.
 */
function asModelled(outcomes: readonly Outcome[]): string {
  return outcomesText(
    outcomes.map((one) => {
      if (one.kind === "count") return { ...one, count: 0 };
      return one.kind === "error" ? { kind: one.kind, code: one.code, text: "" } : one;
    }),
  );
}

async function checkRandomHistory(draws: Draws, isReleased: boolean): Promise<void> {
  const maxBytes = isReleased ? draws.pick([300, 2_000, 20_000, 1_000_000]) : undefined;
  const make = (indexSeed: number) => new Replica({ indexSeed, releasedMaxBytes: maxBytes });
  const steady = make(draws.seed);
  const restarting = new DiskReplica(draws, make);
  const model = new Model(maxBytes);
  const clients = new Clients(draws, isReleased);
  const log: { batch: Batch; text: string }[] = [];
  /** The last operation number at each point in time. */
  const applied: { ms: number; number: number }[] = [];
  let timestamp = start;
  const upgradeAt = draws.below(60);

  const step = (): void => {
    timestamp += draws.pick([0, 1, 40, 40, 1_000, 30_000, 300_000]) * (draws.oneIn(3) ? 1 : 0);
    const late = draws.oneIn(10) ? draws.below(100) : 0;
    const requests = Array.from({ length: 1 + draws.below(6) }, (_, i) =>
      clients.next(timestamp, steady.moment.number + i),
    );
    if (steady.stack.nextDue() <= timestamp && draws.oneIn(2)) requests.push(due);
    if (!isReleased && log.length === upgradeAt) requests.push(upgrade);
    applied.push({ ms: timestamp, number: steady.moment.number });
    const old = applied.findLast(({ ms }) => ms <= timestamp - 700_000);
    if (!isReleased && old !== undefined && draws.oneIn(2)) requests.push(forget(old.number));
    const batch = { timestamp: timestamp - late, requests };
    const outcomes = steady.apply(batch);
    const text = outcomesText(outcomes);
    log.push({ batch, text });
    assert.equal(asModelled(outcomes), asModelled(model.apply(batch)), "outcomes of the model");
    assert.equal(outcomesText(restarting.replica.apply(batch)), text, "outcomes");
    compare();
  };

  const restart = (): Promise<void> =>
    restarting.restart((replica, position) => {
      for (const { batch, text } of log.slice(position))
        assert.equal(outcomesText(replica.apply(batch)), text, "outcomes applied again");
    });
  const compare = (): void => {
    const { replica } = restarting;
    assert.equal(replica.state.digest, steady.state.digest, "digest");
    assert.deepEqual(replica.moment, steady.moment);
    const { releasedOnce } = steady.stack;
    assert.equal(replica.stack.releasedOnce.horizon, releasedOnce.horizon, "horizon");
    assert.equal(replica.stack.once.bytes, steady.stack.once.bytes, "memory");
    assert.equal(replica.stack.nextDue(), steady.stack.nextDue(), "first deadline");
    assert.equal(steady.moment.number, model.number, "number");
    assert.equal(releasedOnce.horizon, model.horizon, "horizon of the model");
    if (isReleased) assert.equal(releasedOnce.count, model.once.length, "remembered");
    assert.equal(steady.stack.records.count, model.records.size, "records");
  };

  for (let i = 0; i < 100; i++) {
    if (draws.oneIn(12)) {
      await restarting.checkpoint(() => {
        if (draws.oneIn(2)) step();
      });
    } else if (draws.oneIn(15)) await restart();
    else step();
  }
  await restart();
  compare();
  for (const key of model.records.keys()) {
    const expected = model.read(key);
    assert.deepEqual(steady.read(key), expected, key);
    assert.deepEqual(restarting.replica.read(key), expected, key);
  }
  const scanned = [...model.records.keys()].filter((key) => model.read(key) !== undefined).sort();
  assert.deepEqual(steady.scan(2), scanned);
  await restarting.close();
}

suite("replicas of one log (P3, P5)", () => {
  test("a randomly restarting replica, a steady replica and the record model always agree", async () => {
    await forSeedsAsync(1, byRound({ short: 2, long: 40 }), (draws) =>
      checkRandomHistory(draws, false),
    );
  });

  test("replicas of a log written by version 0.3.0 agree with each other and with the model", async () => {
    await forSeedsAsync(1, byRound({ short: 1, long: 20 }), (draws) =>
      checkRandomHistory(draws, true),
    );
  });
});
