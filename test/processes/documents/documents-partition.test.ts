/** P6: two machines write documents during a network partition, and converge afterwards. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { eventually } from "../../support/checks.ts";
import { converged, add } from "../../support/processes/document-node.ts";
import { TwoMachines, noNamespaces } from "../../support/processes/namespaces.ts";
import { missing, notBuilt } from "../../support/processes/program.ts";

const isUp = ({ state }: { state: string }): boolean => state === "up";

const skip = notBuilt || noNamespaces || missing("curl");

suite("a network partition between two namespaces (P6)", { skip }, () => {
  test("D8: nodes that both write during a partition converge on equal hashes and verdicts", async () => {
    using machines = new TwoMachines();
    await using a = await machines.node(0);
    await using b = await machines.node(1);
    await a.replace(add("/list", []), add("/owner", "nobody"));
    await converged([a, b]);
    machines.pull();
    for (let at = 0; at < 5; at++) {
      await a.replace(add("/list/-", `a${at}`));
      await b.replace(add("/list/-", `b${at}`));
    }
    // Only the first of these in the final order can succeed. Both nodes must reject the other.
    await a.replace(...take("a"));
    await b.replace(...take("b"));
    assert.notEqual(await a.hash(), await b.hash());
    // Wait until both nodes consider the silent link lost.
    await eventually(async () => !(await a.links()).some(isUp) && !(await b.links()).some(isUp));
    await a.replace(add("/list/-", "a5"));
    await sleep(500);
    machines.plug();
    const held = (await converged([a, b])) as { list: string[]; owner: string };
    const words = ["a0", "a1", "a2", "a3", "a4", "a5", "b0", "b1", "b2", "b3", "b4"];
    assert.deepEqual(held.list.toSorted(), words);
    const rejected = (await a.history()).filter(({ verdict }) => verdict === "rejected");
    assert.equal(rejected.length, 1);
    assert.notEqual(rejected[0]?.source, held.owner);
  });
});

function take(name: string): readonly object[] {
  return [
    { op: "test", path: "/owner", value: "nobody" },
    { op: "replace", path: "/owner", value: name },
  ];
}
