/** The encoding of replica reports in a node's status message. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import {
  type ReplicaReport,
  packReport,
  unpackReport,
} from "../../../src/cluster/links/replica-report.ts";

const follower: ReplicaReport = {
  partition: 9,
  term: 4,
  bytes: 700,
  valueBytes: 5_000_000_000,
  service: "serving",
  voters: [1, 2, 3],
  lead: undefined,
};
const totals = {
  operations: 11,
  records: 12,
  expiringRecords: 13,
  queues: 14,
  tasks: { waiting: 15, delayed: 16, leased: 17, dead: 18 },
  sessions: { active: 19, stored: 20, dead: 21 },
};
const leader: ReplicaReport = { ...follower, lead: { learners: new Map([[8, 40]]), totals } };

suite("cluster: replica reports", () => {
  test("encodes a replica report as fixed lists of numbers and decodes it unchanged", () => {
    const text = "[[9,4,700,2,5000000000],[1,2,3],[8,40],[11,12,13,14,15,16,17,18,19,20,21]]";
    assert.equal(JSON.stringify(packReport(leader)), text);
    for (const report of [follower, leader])
      assert.deepEqual(unpackReport(packReport(report)), report);
  });

  test("rejects a replica report with a missing list, a missing number or an unknown service", () => {
    const packed = packReport(leader);
    const shortened = [0, 2, 3].map((at) => packed.with(at, packed[at]?.slice(1) ?? []));
    const others = [[], packed.slice(0, 1), packed.slice(0, 3), packed.with(0, [9, 4, 700, 4])];
    for (const malformed of [...shortened, ...others])
      assert.throws(() => unpackReport(malformed), { code: "DATADAMAGED" });
  });
});
