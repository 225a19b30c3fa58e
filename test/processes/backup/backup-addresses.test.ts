/** `truba backup` with several addresses. */
import { once } from "node:events";
import { createConnection } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { parseAddress } from "../../../src/base/network/addresses.ts";
import { encodeRequest } from "../../../src/protocol/resp/resp-request-writer.ts";
import { ProcessCluster } from "../../support/processes/cluster.ts";
import { ends } from "../../support/processes/command-end.ts";
import { notBuilt } from "../../support/processes/program.ts";
import { restoreOnto } from "../../support/processes/restored-cluster.ts";

test("a backup skips a node that responds but cannot begin one", { skip: notBuilt }, async () => {
  await using cluster = new ProcessCluster();
  await restoreOnto(cluster, ["a", "b"]);
  const [busy, free] = [cluster.node(0).address, cluster.node(1).address];
  const socket = createConnection(must(parseAddress(busy)));
  try {
    socket.write(encodeRequest(["TRUBA.BACKUP", "BEGIN"]));
    await once(socket, "data");
    const backup = ["backup", join(cluster.directory.path, "new.backup"), "--address"];
    await ends([...backup, `${busy},${free}`], 0, /skipped .*another backup[^]*backed up/);
  } finally {
    socket.destroy();
  }
});
