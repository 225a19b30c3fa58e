/** The next change of a partition's configuration, as a table of cases. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { type AssignedReplica, nextChange } from "../../../src/cluster/roster/reconciler.ts";
import { changeKinds } from "../../../src/raft/membership-change.ts";
import type { RaftStatus } from "../../../src/raft/options.ts";

const commit = 100;
const kindNames = new Map<number, string>([
  [changeKinds.addVoter, "voter"],
  [changeKinds.addLearner, "learner"],
  [changeKinds.remove, "remove"],
]);

interface Options {
  readonly preferred?: readonly number[];
  readonly outgoing?: readonly number[];
  readonly nextReplica?: number;
}

/**
 * Replica 1 leads. Each word describes one replica: `voter`, `learner` or `new`, plus any of
 * `silent`, `dead`, `leaving`, `lagging`, `probed`, and `lost` (missing from the roster).
 */
function changeOf(text: string, due: number, options: Options = {}): string {
  const replicas = text.split(" ").map((word, at) => ({ id: at + 1, has: word.split(":") }));
  const having = (word: string) => replicas.filter(({ has }) => has.includes(word));
  const ids = (word: string) => having(word).map(({ id }) => id);
  const { preferred = [1], outgoing = [], nextReplica = 99 } = options;
  const progress = replicas.map(({ id, has }) => {
    const state = has.includes("probed") ? "probe" : "replicate";
    return [id, { state, match: has.includes("lagging") ? commit - 17 : commit - 16 }] as const;
  });
  const status = {
    id: 1,
    hard: { commit },
    configuration: { voters: ids("voter"), learners: ids("learner"), outgoing },
    progress: new Map(progress),
  } as unknown as RaftStatus;
  const assigned = replicas
    .filter(({ has }) => !has.includes("lost"))
    .map(({ id, has }): AssignedReplica => {
      const state = (["silent", "dead"] as const).find((each) => has.includes(each)) ?? "up";
      return { replica: id, state, isLeaving: has.includes("leaving") };
    });
  const change = nextChange(status, { replicas: assigned, voters: due, preferred, nextReplica });
  const changes = change?.changes.map(({ kind, replica }) => `${kindNames.get(kind)} ${replica}`);
  return changes?.join(", ") ?? "none";
}

suite("cluster: the next configuration change", () => {
  const cases: [title: string, replicas: string, due: number, change: string, options?: Options][] =
    [
      ["a new replica becomes a learner", "voter new new", 3, "learner 2"],
      ["one caught-up learner is not promoted", "voter learner", 3, "none"],
      [
        "two caught-up learners are promoted together",
        "voter learner learner",
        3,
        "voter 2, voter 3",
      ],
      ["a lagging learner is not promoted", "voter learner learner:lagging", 3, "none"],
      ["a probed learner is not promoted", "voter learner learner:probed", 3, "none"],
      ["a silent learner is not promoted", "voter learner learner:silent", 3, "none"],
      ["a silent voter keeps its vote", "voter voter voter:silent learner", 3, "none"],
      ["a dead voter is replaced", "voter voter voter:dead learner", 3, "learner 3, voter 4"],
      [
        "a dead voter is not replaced by a lagging learner",
        "voter voter voter:dead learner:lagging",
        3,
        "none",
      ],
      [
        "a lost voter stays until it is replaced",
        "voter voter voter:lost learner:lagging",
        3,
        "none",
      ],
      ["a lost voter is replaced", "voter voter voter:lost learner", 3, "remove 3, voter 4"],
      ["a removed learner is dropped", "voter voter voter learner:lost", 3, "remove 4"],
      ["a lower replication factor demotes voters", "voter voter voter", 1, "learner 2, learner 3"],
      [
        "only the first partition's leader demotes voters",
        "voter voter voter",
        1,
        "none",
        { preferred: [2] },
      ],
      [
        "the first partition's voters are preferred",
        "voter voter voter learner",
        3,
        "learner 3, voter 4",
        { preferred: [1, 4, 2] },
      ],
      [
        "nothing changes in a joint configuration",
        "voter learner learner",
        3,
        "none",
        { outgoing: [1] },
      ],
      [
        "nothing changes under an outdated roster",
        "voter learner learner",
        3,
        "none",
        { nextReplica: 3 },
      ],
      [
        "a leaving voter is replaced immediately",
        "voter voter voter:leaving learner",
        3,
        "learner 3, voter 4",
      ],
      [
        "a leaving voter waits for its successor",
        "voter voter voter:leaving:silent learner:lagging",
        3,
        "none",
      ],
      ["a leaving learner is not promoted", "voter voter voter:dead learner:leaving", 3, "none"],
      [
        "shrinking from three members to two leaves one voter",
        "voter voter voter:leaving",
        1,
        "learner 2, learner 3",
      ],
      ["a leaving leader does not become the sole voter", "voter:leaving voter voter", 1, "none"],
      [
        "a leaving sole voter promotes its successor",
        "voter:leaving learner learner",
        1,
        "voter 2",
      ],
      ["a leaving sole voter waits for a successor", "voter:leaving learner:lagging", 1, "none"],
      [
        "a leaving leader of two voters waits to transfer leadership",
        "voter:leaving voter",
        1,
        "none",
      ],
      ["the successor demotes the former sole voter", "voter voter:leaving", 1, "learner 2"],
      [
        "a draining voter stays while its successor replaces a lost one",
        "voter voter:lost voter:leaving learner",
        3,
        "remove 2, voter 4",
      ],
      [
        "a draining leader transfers leadership before its successor is promoted",
        "voter:leaving voter voter learner",
        3,
        "none",
      ],
      [
        "a sole voter does not pass its vote to a draining successor",
        "voter:leaving learner:leaving",
        1,
        "none",
      ],
      [
        "no change leaves the voters without a running majority",
        "voter voter:dead voter:dead voter:leaving voter:leaving",
        3,
        "none",
      ],
    ];
  for (const [title, replicas, due, change, options] of cases)
    test(title, () => assert.equal(changeOf(replicas, due, options), change));
});
