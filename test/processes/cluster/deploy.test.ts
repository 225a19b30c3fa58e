/** The Compose file and the alerts of deploy/. The other files are tested in long/. */
import assert from "node:assert/strict";
import { appendFileSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { suite, test } from "node:test";
import { parse } from "yaml";
import { must } from "../../../src/base/assert.ts";
import { closedPort } from "../../support/resources.ts";
import { composeNodes, deployText } from "../../support/processes/deploy-files.ts";
import { Deployment, assertLifecycle } from "../../support/processes/deployment.ts";
import { missing, notBuilt } from "../../support/processes/program.ts";
import { repository } from "../../support/repository.ts";

// @inputs docs/operations/runbook.md

interface AlertRule {
  readonly alert: string;
  readonly expr: string;
  readonly annotations: { readonly runbook: string };
}

const { groups } = parse(deployText("alerts.yaml")) as { groups: { rules: AlertRule[] }[] };
const rules = groups.flatMap((group) => group.rules);

suite("deploy/", { skip: notBuilt || missing("openssl") }, () => {
  test("the Compose file's nodes form a cluster and export the metrics that the alerts use", async () => {
    await using deployment = await Deployment.install(composeNodes());
    const handler = `http://127.0.0.1:${await closedPort()}`;
    const archive = join(deployment.directory.path, "archive");
    const sections = `archive: ${archive}\nsessions:\n  checkout:\n    number: 1\n    handler: ${handler}\n`;
    for (const node of deployment.nodes)
      appendFileSync(node.mapped(must(node.plan.environment["TRUBA_CONFIG"])), sections);
    await assertLifecycle(deployment);
    await using db = await deployment.node(0).connect();
    await db.workflows("order").start();
    await db.queue("emails").create();

    const headers = { authorization: `Bearer ${deployment.token("metrics")}` };
    const response = await fetch(`http://${deployment.node(0).http}/metrics`, { headers });
    const samples = (await response.text()).split("\n");
    for (const { alert, expr } of rules) {
      for (const [, name = "", label = ""] of expr.matchAll(/(truba_\w+)(?:\{(.*?)\})?/g)) {
        // These exist only on PostgreSQL. docs.test.ts checks their names.
        if (name.startsWith("truba_database_")) continue;
        const found = samples.filter((line) => line.split(/[ {]/)[0] === name);
        assert.ok(
          found.some((line) => line.includes(label)),
          `${alert}: no ${name}{${label}}`,
        );
        for (const kept of /by \(job, (.*?)\)/.exec(expr)?.slice(1) ?? [])
          assert.ok(found[0]?.includes(`${kept}="`), `${alert}: ${name} has no label ${kept}`);
      }
    }
  });

  test("each alert has a test, and appears in the runbook section that it links to", () => {
    const runbook = readFileSync(join(repository, "docs/operations/runbook.md"), "utf8");
    const named = runbook.split(/^## /m).flatMap((section) => {
      const title = must(section.split("\n")[0]).toLowerCase();
      const link = `docs/operations/runbook.md#${title.replaceAll(",", "").replaceAll(" ", "-")}`;
      return [...section.matchAll(/`(Truba\w+)`/g)].map(([, alert]) => `${alert} ${link}`);
    });
    const linked = rules.map(({ alert, annotations }) => `${alert} ${annotations.runbook}`);
    assert.deepEqual(linked.toSorted(), named.toSorted());
    for (const { alert } of rules)
      assert.ok(deployText("alerts.test.yaml").includes(`alertname: ${alert}\n`), alert);
  });
});
