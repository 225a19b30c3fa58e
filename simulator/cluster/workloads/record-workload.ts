/**
 * The load on records, and the checks of its answers. Each run draws its operations and their
 * rates, the number and skew of keys, and the kinds of ids.
 */
import { must } from "../../../src/base/assert.ts";
import type { Clock } from "../../../src/base/time/clock.ts";
import { chance, randomBelow } from "../../../src/base/random.ts";
import type { Random } from "../../../src/base/random.ts";
import { SeededRandom } from "../../../src/base/seeded-random.ts";
import { formatUuid, makeUuidV4, makeUuidV7 } from "../../../src/base/uuid.ts";
import { RequestIds } from "../../../src/client/request-ids.ts";
import { partitionOfSlot, slotOfAscii } from "../../../src/slots/slots.ts";
import { RecordChecks } from "../checkers/record-checks.ts";
import type { RecordReport } from "../checkers/record-checks.ts";
import { RecordRequest, textOfKey } from "./record-request.ts";
import type { PlannedAction, RecordPlan, RequestListener } from "./record-request.ts";
import { drawRecordShape } from "./record-shape.ts";
import type { RecordShape } from "./record-shape.ts";
import { stampBytes } from "./stamped-value.ts";
import type { MachineWorkload } from "./machine-workload.ts";

const finalClient = 0;

export interface RecordWorkloadParts {
  readonly random: Random;
  /** The time source for request ids. */
  readonly clock: Clock;
  readonly partitions: number;
  readonly listener: RequestListener;
  /** Overrides the drawn values. */
  readonly shape?: Partial<RecordShape> | undefined;
}

export class RecordWorkload implements MachineWorkload {
  readonly shape: RecordShape;
  readonly #parts: RecordWorkloadParts;
  readonly #calls: RecordRequest[] = [];
  readonly #final: RecordRequest[] = [];
  /** The version that a key was last seen with. */
  readonly #versions = new Map<string, number>();
  #nextStamp = 1;
  /** Generates ids as the library does, for all clients of the run. */
  readonly #ids = new RequestIds(new SeededRandom(1));
  /** The sequence number of each request that has a library id. */
  readonly #withIds = new Map<RecordRequest, number>();

  constructor(parts: RecordWorkloadParts) {
    this.#parts = parts;
    this.shape = { ...drawRecordShape(parts.random), ...parts.shape };
  }

  next(client: number, random: Random): readonly RecordRequest[] {
    const count = chance(random, this.shape.bursts)
      ? 1 + randomBelow(random, this.shape.burstMaxCount)
      : 1;
    return Array.from({ length: count }, () => this.#request(this.#plan(client, random)));
  }

  /** One linearizable read of each key that was used. */
  last(): readonly RecordRequest[] {
    const seen = new Map<string, number>();
    for (const { partition, actions } of this.#calls)
      for (const { key } of actions) seen.set(key, partition);
    for (const [key, partition] of seen) {
      const actions = [{ kind: "get", key }] as const;
      const plan: RecordPlan = {
        client: finalClient,
        partition,
        way: "barrier",
        requestId: undefined,
        actions,
        group: false,
      };
      this.#final.push(this.#request(plan));
    }
    return this.#final;
  }

  check(): RecordReport {
    return new RecordChecks(this.#calls, this.#final).run();
  }

  #request(plan: RecordPlan): RecordRequest {
    const number = this.#ids.last;
    const request = new RecordRequest(plan, (told) => {
      this.#settle(told);
      this.#noteVersions(told);
      this.#parts.listener(told);
    });
    if (plan.requestId?.startsWith("~") === true) this.#withIds.set(request, number);
    this.#calls.push(request);
    return request;
  }

  /** Marks the request as finished. Only a duplicate delayed by the network can still arrive. */
  #settle(request: RecordRequest): void {
    const number = this.#withIds.get(request);
    if (number !== undefined) this.#ids.settle(number);
    this.#withIds.delete(request);
  }

  #noteVersions({ actions, answers }: RecordRequest): void {
    const answer = answers.at(-1)?.answer;
    if (answer?.kind !== "done") return;
    for (const [index, { version }] of answer.answers.entries())
      this.#versions.set(must(actions[index]).key, version);
  }

  #plan(client: number, random: Random): RecordPlan {
    const { shape } = this;
    const partition = randomBelow(random, this.#parts.partitions);
    const plan = { client, partition, group: false } as const;
    const dice = random.u32() / 0x1_0000_0000;
    if (dice < shape.localReads || dice < shape.localReads + shape.barrierReads) {
      const way = dice < shape.localReads ? "local" : "barrier";
      const actions = [{ kind: "get", key: this.#key(partition, random) }] as const;
      return { ...plan, way, requestId: undefined, actions };
    }
    const group = chance(random, shape.groups);
    const count = group ? 1 + randomBelow(random, shape.groupMaxCount) : 1;
    const actions = Array.from({ length: count }, () => this.#action(partition, random, group));
    return { ...plan, way: "log", group, actions, requestId: this.#requestId(random) };
  }

  #action(partition: number, random: Random, inGroup: boolean): PlannedAction {
    const { shape } = this;
    const key = this.#key(partition, random);
    if (chance(random, inGroup ? 0.3 : shape.loggedReads)) return { kind: "get", key };
    const seen = this.#versions.get(key) ?? 0;
    // A failed condition aborts the whole group, so groups rarely use conditions.
    const conditional = chance(random, inGroup ? shape.conditions / 6 : shape.conditions);
    if (chance(random, shape.deletes))
      return { kind: "delete", key, version: conditional ? seen : undefined };
    const conditions = ["nx", "xx", "version"] as const;
    const condition = conditional ? must(conditions[randomBelow(random, 3)]) : "none";
    const expires = chance(random, shape.expiries);
    return {
      kind: "set",
      key,
      stamp: this.#nextStamp++,
      condition,
      version: condition === "version" ? (chance(random, 0.85) ? seen : seen + 1) : 0,
      expires,
      valueBytes: this.#valueBytes(random),
      expiryMs: expires ? 200 + randomBelow(random, shape.expiryMaxMs) : 0,
    };
  }

  /** Some keys have a tag after the UUID. A salt puts the key's slot on the partition. */
  #key(partition: number, random: Random): string {
    const { keys, skew } = this.shape;
    const number = Math.floor(keys * (random.u32() / 0x1_0000_0000) ** skew);
    const end = `00000000400080000000${hex(partition, 3)}${hex(number, 5)}`;
    for (let salt = 0; ; salt++) {
      const tag = number % 5 === 3 ? Buffer.from(`${hex(salt, 4)}${number}`).toString("hex") : "";
      const key = `${hex(salt, 4)}${end}${tag}`;
      const slot = slotOfAscii(textOfKey(key));
      if (partitionOfSlot(slot, this.#parts.partitions) === partition) return key;
    }
  }

  #valueBytes(random: Random): number {
    const { valueMaxBytes } = this.shape;
    if (chance(random, 0.5)) return stampBytes;
    return stampBytes + Math.floor(valueMaxBytes * (random.u32() / 0x1_0000_0000) ** 6);
  }

  #requestId(random: Random): string | undefined {
    const { ids, otherIds } = this.shape;
    if (!chance(random, ids)) return undefined;
    if (chance(random, otherIds)) {
      if (!chance(random, 0.5)) return formatUuid(makeUuidV4(random));
      const text = `id-${random.u32().toString(36)}-${this.#nextStamp}`;
      return this.#nextStamp % 4 === 0 ? text : this.#ids.next();
    }
    // Simulates client clock skew.
    const skewMs = chance(random, 0.05) ? randomBelow(random, 140_000) - 70_000 : 0;
    return formatUuid(makeUuidV7(this.#parts.clock.wallMs() + skewMs, random));
  }
}

function hex(number: number, digits: number): string {
  return number.toString(16).padStart(digits, "0");
}
