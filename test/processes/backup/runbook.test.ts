/** Runs every block of commands in docs/operations/runbook.md. */
import assert from "node:assert/strict";
import * as fs from "node:fs";
import { userInfo } from "node:os";
import { join } from "node:path";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { queue } from "../../../src/index.ts";
import { Certificates, noOpenssl } from "../../support/certificates.ts";
import { systemdNodes } from "../../support/processes/deploy-files.ts";
import {
  type DeployedNode,
  Deployment,
  assertOrderKept,
} from "../../support/processes/deployment.ts";
import { missing, notBuilt } from "../../support/processes/program.ts";
import { repository } from "../../support/repository.ts";

// @inputs docs/operations/runbook.md

const sections = fs
  .readFileSync(join(repository, "docs/operations/runbook.md"), "utf8")
  .split(/^## /m);
/** The blocks that have not run yet, by section title. */
const blocks = new Map(
  sections.map((section) => [
    must(section.split("\n")[0]),
    [...section.matchAll(/^```sh\n([^]*?)\n```$/gm)].map(([, text = ""]) => text),
  ]),
);

/** Runs the section's next block, and returns its output. The test emulates `systemctl`. */
async function follow(deployment: Deployment, node: DeployedNode, title: string): Promise<string> {
  let output = "";
  for (const line of must(blocks.get(title)?.shift(), title).split("\n")) {
    const verb = /^systemctl (\w+) truba$/.exec(line)?.[1];
    if (verb === "stop" || verb === "restart") await node.stop();
    if (verb === "start" || verb === "restart") await deployment.start([node]);
    if (verb !== undefined && verb !== "reload") continue;
    const { code, stdout, stderr } = await (verb === "reload"
      ? node.run(must(node.plan.reload))
      : node.run(["sh", "-ec", aimed(line, node)], { TRUBA_TOKEN: deployment.token("admin") }));
    // A check that finds damage exits with 1.
    assert.equal(code, line.startsWith("truba verify") ? 1 : 0, `${line}: ${stdout}${stderr}`);
    output += stdout + stderr;
  }
  return output;
}

/** Adapts a command to the node's port and the test's user. */
function aimed(line: string, { address }: DeployedNode): string {
  if (/^truba (?!backup verify)(?!.* --data)/.test(line)) return `${line} --address ${address}`;
  return line.replace("chown -R truba:", `chown -R ${userInfo().uid}`);
}

async function withOrder(count = 3, variables = {}): Promise<Deployment> {
  const deployment = await Deployment.install(
    systemdNodes(count).map((plan) => ({
      ...plan,
      environment: { ...plan.environment, ...variables },
    })),
  );
  try {
    await deployment.start(deployment.nodes.slice(0, 3));
    await using db = await deployment.node(0).connect();
    await db.records().set("order", "paid");
    return deployment;
  } catch (error) {
    await deployment[Symbol.asyncDispose]();
    throw error;
  }
}

suite("the runbook", { skip: notBuilt || missing("openssl", "curl") }, () => {
  test("the runbook repairs a node that is down, wiped or damaged, and removes a member", async () => {
    await using deployment = await withOrder(4, {
      TRUBA_PLACEMENT: "spread",
      TRUBA_PARTITIONS: "4",
    });
    const [node, added] = [deployment.node(0), deployment.node(3)];
    const run = (title: string) => follow(deployment, node, title);
    await node.stop("SIGKILL");
    assert.equal((await run("A node is down")).match(/ up$/gm)?.length, 3);
    assert.match(await run("A node is not ready, or lags"), /"ready"/);
    for (const title of ["A partition is under-replicated", "A partition is unavailable"])
      assert.match(await run(title), /Placement +spread/);
    assert.match(await run("A move is stuck"), /Placement +spread[^]* up$/m);
    assert.match(await run("A member is not healthy"), / up$[^]*Placement +spread/m);
    await run("A disk is lost");
    await assertOrderKept(node);

    await node.stop();
    fs.appendFileSync(join(node.data, "partitions/0000/manifest"), "damage");
    assert.match(await run("A replica is damaged"), /manifest/);
    await assertOrderKept(node);

    await node.stop();
    fs.renameSync(node.data, `${node.data}.lost`);
    node.start({ TRUBA_JOIN: undefined });
    assert.equal((await node.ended).code, 2);
    await run("A wiped first node has stopped");
    await assertOrderKept(node);

    await deployment.start([added]);
    assert.match(await run("Removing a member"), /node-4 was removed/);
    assert.equal((await added.ended).code, 0);
  });

  test("the runbook recovers from a lost majority while a wiped node waits", async () => {
    await using deployment = await withOrder();
    const [wiped, left, other] = [deployment.node(0), deployment.node(1), deployment.node(2)];
    await Promise.all(deployment.nodes.map((node) => node.stop("SIGKILL")));
    fs.rmSync(wiped.data, { recursive: true });
    wiped.start();
    await wiped.prints(/waiting for a member/);
    await follow(deployment, other, "The majority is lost");
    fs.cpSync(join(other.data, "../other.backup"), join(left.data, "../other.backup"));
    assert.match(await follow(deployment, left, "The majority is lost"), /dry run/);
    assert.match(await follow(deployment, left, "The majority is lost"), /Recovered/);
    fs.renameSync(other.data, `${other.data}.old`);
    await deployment.start([left]);
    await deployment.start([other]);
    await wiped.ready();
    await left.stop("SIGKILL");
    await assertOrderKept(wiped);
  });

  test("the runbook recovers the last survivor with the command in its log", async () => {
    await using deployment = await withOrder();
    const node = deployment.node(0);
    await assertOrderKept(node);
    await Promise.all(deployment.nodes.map((each) => each.stop()));
    fs.appendFileSync(join(node.data, "partitions/0000/manifest"), "damage");
    node.start();
    await node.prints(/truba recover --data (\S*data) --to \1-recovered/);
    assert.match(await follow(deployment, node, "Saving what is intact"), /dry run/);
    assert.match(await follow(deployment, node, "Saving what is intact"), /Recovered/);
    await assertOrderKept(node);
  });

  test("the runbook inspects, restarts, reloads and backs up a node, and revives tasks", async () => {
    await using deployment = await withOrder();
    const node = deployment.node(0);
    const run = (title: string) => follow(deployment, node, title);
    {
      await using db = await node.connect();
      const emails = db.queue(queue("emails"));
      await emails.create();
      await emails.push("hello");
      await must(await emails.pop()).nack({ reason: "no such mailbox", dead: true });
    }
    assert.match(await run("The disk is full"), /emails/);
    assert.match(await run("The log keeps growing"), /node-1/);
    assert.match(await run("Memory is full"), /memory/i);
    assert.match(await run("An upgrade is stuck"), /^Feature level +6$/m);
    assert.match(await run("The last backup is old"), /intact/);
    assert.match(await run("A handler is down"), /node-1 has reloaded/);
    assert.match(await run("Tasks or sessions are dead"), /no such mailbox/);
    await using db = await node.connect();
    const emails = db.queue("emails");
    assert.equal((await emails.count()).waiting, 1);

    assert.match(await run("A queue is late"), /^oldest wait /m);
    await must(await emails.pop()).nack({ reason: "502 Bad Gateway", delay: "1h" });
    assert.match(await run("A queue is failing"), /502 Bad Gateway[^]*Retrying 1 task/);
    assert.equal((await emails.count()).waiting, 1);
  });

  test("the runbook renews a certificate", { skip: noOpenssl }, async () => {
    using certificates = new Certificates();
    await using deployment = await Deployment.install(systemdNodes());
    const node = deployment.node(0);
    const [TRUBA_TLS_CERT, TRUBA_TLS_KEY] = ["/etc/truba/node.crt", "/etc/truba/node.key"];
    const install = ({ certificate, key } = certificates.server): void => {
      fs.writeFileSync(node.mapped(TRUBA_TLS_CERT), certificate);
      fs.writeFileSync(node.mapped(TRUBA_TLS_KEY), key);
    };
    install();
    node.start({ TRUBA_JOIN: undefined, TRUBA_TLS_CERT, TRUBA_TLS_KEY });
    await node.prints(/ready on/);
    install(certificates.client);
    const output = await follow(deployment, node, "A certificate expires");
    assert.match(output, /notAfter=[^]*new certificate/);
  });

  test("the tests above have run every command block of the runbook", () => {
    assert.deepEqual([...blocks.values()].flat(), []);
  });
});
