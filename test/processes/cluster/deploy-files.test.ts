/** Validates the files in deploy/, and runs their nodes as plain processes. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { generateKeyPairSync } from "node:crypto";
import * as fs from "node:fs";
import { join, resolve } from "node:path";
import { suite, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { parseAllDocuments } from "yaml";
import { must } from "../../../src/base/assert.ts";
import { eventually } from "../../support/checks.ts";
import {
  composeNodes,
  deployPath,
  deployText,
  dockerSteps,
  kubernetesNodes,
  systemdNodes,
} from "../../support/processes/deploy-files.ts";
import { Deployment, assertLifecycle } from "../../support/processes/deployment.ts";
import { nodePools, poolNodes, poolPods } from "../../support/processes/node-pools.ts";
import { RunningProcess, missing, notBuilt, runTool } from "../../support/processes/program.ts";
import { repository } from "../../support/repository.ts";
import { freePort, TemporaryDirectory } from "../../support/resources.ts";

// @inputs .dockerignore scripts/build.mjs

/** The tool must succeed without a warning. Returns its output. */
async function accepts(tool: string, ...words: string[]): Promise<string> {
  const { code, stdout, stderr } = await runTool(tool, words);
  assert.deepEqual({ code, stderr }, { code: 0, stderr: "" }, stdout);
  return stdout;
}

/** Copies deploy/ and creates its secrets. Returns a function that resolves paths in the copy. */
function prepared({ path }: TemporaryDirectory): (name: string) => string {
  fs.cpSync(deployPath(""), path, {
    recursive: true,
    filter: (source) => source !== deployPath("secrets"),
  });
  execFileSync(deployPath("make-secrets.sh"), [join(path, "secrets")]);
  return (name) => join(path, name);
}

suite("validators of the deployment files", { skip: missing("openssl") }, () => {
  test(
    "promtool accepts the alerts, and they fire when they should",
    { skip: missing("promtool") },
    async () => {
      using directory = new TemporaryDirectory();
      const file = prepared(directory);
      assert.match(await accepts("promtool", "check", "config", file("prometheus.yaml")), /rules/);
      await accepts("promtool", "test", "rules", file("alerts.test.yaml"));
    },
  );

  test("systemd-analyze accepts the unit", { skip: missing("systemd-analyze") }, async () => {
    using directory = new TemporaryDirectory();
    const unit = join(directory.path, "truba.service");
    // systemd-analyze checks that the program exists.
    fs.writeFileSync(
      unit,
      deployText("truba.service").replace("=/usr/local/bin/truba", "=/bin/sh"),
    );
    await accepts("systemd-analyze", "verify", unit);
  });

  test("docker-compose accepts the Compose file", { skip: missing("docker-compose") }, async () => {
    using directory = new TemporaryDirectory();
    const file = prepared(directory)("compose.yaml");
    assert.match(await accepts("docker-compose", "-f", file, "config"), /truba-3:8765/);
  });

  const skip = missing("kube-apiserver", "kube-scheduler", "etcd", "kubectl");
  test(
    "Kubernetes accepts the manifests under the restricted pod policy, and spreads the pods",
    { skip },
    async () => {
      using directory = new TemporaryDirectory();
      const file = prepared(directory);
      const [client, peer, port] = [await freePort(), await freePort(), await freePort()];
      const store = `http://127.0.0.1:${client}`;
      await using _ = new RunningProcess([
        "etcd",
        `--data-dir=${file("etcd")}`,
        `--listen-client-urls=${store}`,
        `--advertise-client-urls=${store}`,
        `--listen-peer-urls=http://127.0.0.1:${peer}`,
      ]);
      const { privateKey } = generateKeyPairSync("rsa", { modulusLength: 2_048 });
      fs.writeFileSync(file("key"), privateKey.export({ type: "pkcs1", format: "pem" }));
      fs.writeFileSync(file("users"), "test,test,1,system:masters\n");
      await using server = new RunningProcess([
        "kube-apiserver",
        `--etcd-servers=${store}`,
        "--bind-address=127.0.0.1",
        "--advertise-address=127.0.0.1",
        // No kubelet reports the nodes as ready.
        "--disable-admission-plugins=TaintNodesByCondition",
        "--endpoint-reconciler-type=none",
        `--secure-port=${port}`,
        `--cert-dir=${file("tls")}`,
        `--token-auth-file=${file("users")}`,
        "--service-account-issuer=https://127.0.0.1",
        `--service-account-key-file=${file("key")}`,
        `--service-account-signing-key-file=${file("key")}`,
        "--service-cluster-ip-range=10.0.0.0/24",
      ]);
      const cluster = {
        server: `https://127.0.0.1:${port}`,
        "certificate-authority": file("tls/apiserver.crt"),
      };
      const kubeconfig = {
        clusters: [{ name: "test", cluster }],
        users: [{ name: "test", user: { token: "test" } }],
        contexts: [{ name: "test", context: { cluster: "test", user: "test", namespace: "shop" } }],
        "current-context": "test",
      };
      fs.writeFileSync(file("kubeconfig"), JSON.stringify(kubeconfig));
      const reach = [`--kubeconfig=${file("kubeconfig")}`, `--cache-dir=${file("cache")}`];
      const isUp = async () =>
        (await runTool("kubectl", [...reach, "get", "--raw=/readyz"])).code === 0 ||
        sleep(1_000, false);
      await eventually(isUp, () => server.stderr, 180_000);
      const kubectl = (...words: string[]) => accepts("kubectl", ...reach, ...words);
      await kubectl("create", "namespace", "shop");
      await kubectl("label", "namespace", "shop", "pod-security.kubernetes.io/warn=restricted");
      await kubectl("create", "serviceaccount", "default");
      const [, secret = ""] = must(/^kubectl (create secret .*)$/m.exec(deployText("README.md")));
      await kubectl(...secret.replaceAll("deploy/", file("/")).split(" "));
      for (const name of ["kubernetes.yaml", "kubernetes-repair.yaml"]) {
        const created = await kubectl("apply", "--validate=strict", "-f", file(name));
        assert.equal(
          created.match(/ created$/gm)?.length,
          parseAllDocuments(deployText(name)).length,
        );
      }

      await using scheduler = new RunningProcess([
        "kube-scheduler",
        `--kubeconfig=${file("kubeconfig")}`,
        "--secure-port=0",
        "--leader-elect=false",
      ]);
      for (const [pool, zones] of Object.entries(nodePools)) {
        fs.writeFileSync(file("nodes.json"), poolNodes(pool, zones));
        fs.writeFileSync(file("pods.json"), poolPods(pool));
        await kubectl("create", "-f", file("nodes.json"));
        await kubectl("create", "-f", file("pods.json"));
        const query = ["get", "-f", file("pods.json"), "-o=jsonpath={.items[*].spec.nodeName}"];
        const usedNodes = async () => [...new Set((await kubectl(...query)).match(/\d+/g))];
        await eventually(
          async () => (await usedNodes()).length === 3 || sleep(500, false),
          () => `${pool}: ${scheduler.stderr}`,
          60_000,
        );
        const usedZones = (await usedNodes()).map((at) => zones[Number(at)]);
        assert.deepEqual(new Set(usedZones), new Set(zones), pool);
      }
    },
  );
});

/** Runs the Dockerfile's steps, with a directory for each stage. Returns the last stage's path. */
function buildImage(place: string): string {
  const ignored = fs.readFileSync(join(repository, ".dockerignore"), "utf8");
  const context = [...ignored.matchAll(/^!(.*)$/gm)].map(([, name = ""]) => name);
  let [root, folder] = ["", "/"];
  for (const { word, rest } of dockerSteps()) {
    if (word === "FROM") [root, folder] = [join(place, rest.split(" AS ")[1] ?? "image"), "/"];
    if (word === "WORKDIR") folder = rest;
    const cwd = join(root, folder);
    fs.mkdirSync(cwd, { recursive: true });
    if (word === "RUN") {
      const script = rest
        .replaceAll(/ (?=\/(opt|var)\/)/g, ` ${root}`)
        .replace("-o 1000 -g 1000", `-o ${process.getuid?.()} -g ${process.getgid?.()}`);
      const env = { ...process.env, PATH: `${root}/usr/local/bin:${process.env["PATH"]}` };
      execFileSync("sh", ["-ec", script], { cwd, env, stdio: "pipe" });
    }
    if (word !== "COPY") continue;
    const [, stage, sources = "", to = ""] = must(/^(?:--from=(\w+) )?(.*) (\S+)$/.exec(rest));
    const target = join(root, resolve(folder, to));
    const options = { recursive: true, verbatimSymlinks: true };
    if (stage !== undefined) fs.cpSync(join(place, stage, sources), target, options);
    else {
      for (const name of sources === "." ? context : sources.split(" ")) {
        assert.ok(context.includes(name), `.dockerignore leaves ${name} out`);
        fs.cpSync(join(repository, name), join(target, name), options);
      }
    }
  }
  return root;
}

suite(
  "deployments run as plain processes",
  { skip: notBuilt || missing("openssl", "curl", "flock") },
  () => {
    test("the Dockerfile's steps build a program that runs the Compose file's nodes", async () => {
      using directory = new TemporaryDirectory();
      const root = buildImage(directory.path);
      fs.rmSync(join(directory.path, "build"), { recursive: true });
      const program = join(root, "usr/local/bin/truba");
      const log = `postgres://app@127.0.0.1:${await freePort()}/appdb`;
      const init = () => execFileSync(program, ["log", "init", "--log", log], { stdio: "pipe" });
      assert.throws(init, /ECONNREFUSED/, "the program finds its PostgreSQL driver");
      await using deployment = await Deployment.install(composeNodes(), program);
      await assertLifecycle(deployment);
      assert.equal((await fetch(`http://${deployment.node(0).http}/`)).status, 200);
    });

    test("the StatefulSet's pods form a cluster, and a wiped pod rejoins it", async () => {
      await using deployment = await Deployment.install(kubernetesNodes());
      await assertLifecycle(deployment);
      // The second pod is down, so a rollout must not stop the first until the second is back.
      const first = deployment.node(0);
      const hook = first.run(must(first.plan.beforeStop));
      assert.equal(await Promise.race([hook, sleep(3_000, "waits")]), "waits");
      await deployment.start([deployment.node(1)]);
      assert.equal((await hook).code, 0);
    });

    test("the systemd unit's nodes form a cluster, and a refused start prevents a restart", async () => {
      await using deployment = await Deployment.install(systemdNodes());
      await assertLifecycle(deployment);
      const killed = deployment.node(1);
      killed.start({ TRUBA_NAME: "another" });
      const { code } = await killed.ended;
      assert.match(
        deployText("truba.service"),
        new RegExp(`^RestartPreventExitStatus=${code}$`, "m"),
      );
    });
  },
);
