/** Runs `truba recover` as an operator would. recover-errors.test.ts covers more errors. */
import assert from "node:assert/strict";
import * as fs from "node:fs";
import { join } from "node:path";
import { suite, test } from "node:test";
import { connect } from "../../../src/embedded/connect.ts";
import { ProcessCluster } from "../../support/processes/cluster.ts";
import { ends } from "../../support/processes/command-end.ts";
import { fingerprint } from "../../support/processes/log-damage.ts";
import { type ServerProcess, notBuilt } from "../../support/processes/program.ts";

suite("truba recover", { skip: notBuilt }, () => {
  test("recover builds a cluster from the survivors' data that starts with the old --join list", async () => {
    await using old = await ProcessCluster.start();
    const [first, left, other] = [old.node(0), old.node(1), old.node(2)];
    const place = (name: string): string => join(old.directory.path, name);
    const words = ["recover", "--data", left.data, "--to", place("new")];
    await left.end("SIGTERM");
    {
      await using db = await connect(other.address);
      await db.records().set("order", "paid");
      await db.document("notes").patch([{ op: "add", path: "/a", value: 1 }]);
    }
    await ends([...words, "--accept-data-loss"], 1, /the member n[13] at \S+ is ready/);
    await ends([...words, "--token", "not-needed"], 1, /is ready/);
    await Promise.all([first.kill(), other.kill()]);
    await ends(["backup", place("n3.backup"), "--data", other.data], 0, /backed up/);
    words.push("--with", place("n3.backup"));
    const before = fingerprint(left.data);
    await ends(words, 0, /Z +\S+n3\.backup\n[^]*1 document\n[^]*dry run[^]*--accept-data-loss/);
    assert.equal(fs.existsSync(place("new")), false);

    await ends([...words, "--accept-data-loss"], 0, /Recovered into/);
    assert.equal(fingerprint(left.data), before);

    const shared = ["--join", old.nodes.map(({ address }) => address).join(",")];
    const start = (node: ServerProcess, name: string, data = name): Promise<void> =>
      node.start({ data: place(data), flags: [...shared, "--name", name] });
    await Promise.all([start(left, "n2", "new"), start(first, "n1"), start(other, "n3")]);
    await old.whole();
    await using db = await connect(first.address);
    assert.equal((await db.records().get("order"))?.text(), "paid");
    await using heir = await connect(left.address);
    assert.deepEqual((await heir.document("notes").get()).value, { a: 1 });
  });
});
