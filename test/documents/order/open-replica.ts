/** Shorthands that create replicas, patches and plain peers' transactions. */
import assert from "node:assert/strict";
import { VirtualClock } from "../../../src/base/time/virtual-clock.ts";
import type { WireTransaction } from "../../../src/documents/exchange.ts";
import { HybridClock } from "../../../src/documents/order/hybrid-clock.ts";
import { Replica } from "../../../src/documents/order/replica.ts";
import type { ReplicaBase } from "../../../src/documents/order/replica-base.ts";
import type { StoredTransaction } from "../../../src/documents/transaction.ts";
import type { Json } from "../../../src/base/json.ts";

interface Settings {
  readonly wallMs?: number;
  readonly lenient?: boolean;
  readonly maxTail?: number;
  readonly base?: ReplicaBase;
}

export function open(source: string, settings: Settings = {}): Replica {
  const replica = unrestored(source, settings);
  replica.restored();
  return replica;
}

export function unrestored(source: string, { wallMs = 1_000, lenient = false, ...rest }: Settings) {
  return new Replica({
    name: "d",
    source,
    lenient,
    clock: new HybridClock(new VirtualClock(wallMs)),
    ...rest,
  });
}

export function issue(replica: Replica, ...operations: Json[]): StoredTransaction {
  const issued = replica.issue(operations);
  assert.equal(issued.kind, "issued");
  const [transaction] = issued.transactions;
  assert.ok(transaction !== undefined);
  return transaction;
}

export const plain = (source: string, id: number, ...operations: Json[]): WireTransaction => ({
  source,
  id,
  payload: JSON.stringify(operations),
});
