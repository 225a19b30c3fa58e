/** Backup and recovery of a cluster whose nodes each hold some of the partitions. */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { suite, test } from "node:test";
import { connect, open } from "../../../src/index.ts";
import { ProcessCluster } from "../../support/processes/cluster.ts";
import { ends } from "../../support/processes/command-end.ts";
import { notBuilt, run } from "../../support/processes/program.ts";
import { assertAll, restoreOnto, setAll } from "../../support/processes/restored-cluster.ts";

suite("a spread cluster", { skip: notBuilt }, () => {
  test("a spread cluster is backed up through one node, and recovered from two directories", async () => {
    await using cluster = new ProcessCluster();
    const place = (name: string): string => join(cluster.directory.path, name);
    await restoreOnto(cluster, ["a", "b", "c", "d"]);
    const { address } = cluster.node(3);
    {
      await using db = await connect(address, { discover: false });
      await assertAll(db, "old");
      await setAll(db, "new");
    }
    await ends(["backup", place("second.backup"), "--address", address], 0, /8 partitions/);

    const restore = ["restore", place("second.backup"), "--data", place("copy")];
    const named = [...restore, "--name", "a", "--cluster-id", "x", "--members"];
    await ends([...restore, "--name", "a"], 2, /--members and --name must be used together/);
    await ends([...named, "a,b"], 2, /is "a"; it must be NAME=HOST:PORT/);
    await ends([...restore, "--partitions", "12"], 2, /it must be a multiple of 8/);
    assert.equal(existsSync(place("copy")), false);
    await ends(restore, 0, /restored/);

    // Each partition is on three of the four nodes, so any two directories hold all partitions.
    const recover = ["recover", "--data", place("b"), "--with", place("c"), "--to"];
    await Promise.all(cluster.nodes.map((node) => node.kill()));
    await ends(["backup", place("x"), "--data", place("b")], 2, /holds \d of the 8 partitions/);
    const members = [
      "--members",
      "x=127.0.0.1:1,y=127.0.0.1:2",
      "--name",
      "x",
      "--cluster-id",
      "x",
    ];
    const share = [...recover, place("share"), ...members, "--accept-data-loss"];
    await ends(share, 0, /x holds 4 of 8 partitions[^]*--listen 127\.0\.0\.1:1\n/);
    await ends([...recover, place("heir"), "--accept-data-loss"], 0, /Recovered into/);
    for (const folder of ["copy", "heir"]) {
      await using db = await open(place(folder));
      await assertAll(db, "new");
    }

    const alone = ["recover", "--data", place("b"), "--to", place("part"), "--accept-data-loss"];
    const refusal = (await run(alone)).stderr;
    const [, lost = ""] = /add --empty-partitions (\S+)/.exec(refusal) ?? [];
    await ends([...alone, "--empty-partitions", "all"], 2, /it must be partition numbers/);
    const loss = /is lost, and starts empty: slots \d+-\d+, which were on \w[^]*Recovered into/;
    await ends([...alone, "--empty-partitions", lost], 0, loss);
    await using db = await open(place("part"));
    await assert.rejects(assertAll(db, "new"), { code: "ERR_ASSERTION" });
    await setAll(db, "again");
  });
});
