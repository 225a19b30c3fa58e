/** Voting by replicas with durable logs (Ongaro's thesis, 3.8; docs/inside/raft.md). */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { messageTypes } from "../../../src/raft/vocabulary.ts";
import type { ReplicaId } from "../../../src/raft/vocabulary.ts";
import { loseAll } from "../../../simulator/crash-chooser.ts";
import { batch, put } from "../../contract/shared-log.ts";
import { messageOf, changeOf, configurationOf } from "../../raft/cores.ts";
import { pluck } from "../../support/checks.ts";
import { LogCluster } from "./log-cluster.ts";

/** Cuts a replica's power, so its unsynced data is lost. */
async function losePower(cluster: LogCluster, replica: ReplicaId): Promise<void> {
  const { files } = cluster.disk(replica);
  await cluster.stop(replica);
  files.crash(loseAll);
  files.restart();
}

/** Asks replica 3 for its vote in term 7, and returns whether it was granted. */
async function askForVote(cluster: LogCluster, from: ReplicaId): Promise<boolean> {
  cluster.sent.length = 0;
  cluster.log(3).group.step(messageOf({ type: messageTypes.vote, from, to: 3, term: 7 }));
  await cluster.settle();
  const answers = cluster.sent.flat().filter(({ type }) => type === messageTypes.voteResponse);
  assert.deepEqual(pluck(answers, "to"), [from]);
  return answers.every(({ reject }) => !reject);
}

suite("RaftLog: elections", () => {
  test("thesis 3.8: a restarted replica remembers its vote and grants no second one in that term", async () => {
    const cluster = await LogCluster.open({ configuration: configurationOf([1, 2, 3]) });
    assert.equal(await askForVote(cluster, 1), true);
    await losePower(cluster, 3);
    await cluster.start(3);
    assert.equal(await askForVote(cluster, 2), false);
    assert.equal(await askForVote(cluster, 1), true);
    await cluster.close();
  });

  test("a vote rejection carries the commit index, so the last voter learns it is alone and leads", async () => {
    const cluster = await LogCluster.open({ configuration: configurationOf([1, 2]) });
    assert.equal(await cluster.elect(), 1);
    const demoted = cluster.log(1).group.propose(changeOf("addLearner", 2));
    await cluster.settle();
    for (const replica of [1, 2]) await cluster.read(replica);
    assert.deepEqual((await demoted).voters, [1]);
    await cluster.tick(2);
    await cluster.read(2);
    // The next entry reaches replica 2. Then a power loss costs replica 1 that entry and the commit
    // index of the change.
    put(cluster.log(1), batch(1));
    cluster.disk(1).files.failAfter(0);
    await cluster.settle();
    await losePower(cluster, 1);
    await cluster.start(1);
    assert.deepEqual(cluster.log(1).group.status().configuration.voters, [1, 2]);
    assert.ok(cluster.log(2).status().last > cluster.log(1).status().last);
    assert.equal(await cluster.elect(), 1);
    await cluster.close();
  });
});
