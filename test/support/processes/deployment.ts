/** Runs the nodes of deploy/ as plain processes, each in its own directory and on free ports. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import * as fs from "node:fs";
import { dirname, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { must } from "../../../src/base/assert.ts";
import type { Truba } from "../../../src/client/truba.ts";
import { connect } from "../../../src/embedded/connect.ts";
import { eventually } from "../checks.ts";
import { freePort, TemporaryDirectory } from "../resources.ts";
import { type NodePlan, deployPath } from "./deploy-files.ts";
import { type Ended, RunningProcess, quickMain } from "./program.ts";

/** `await using` kills all nodes and removes their directories. */
export class Deployment implements AsyncDisposable {
  readonly nodes: DeployedNode[] = [];
  readonly directory = new TemporaryDirectory();

  /** Installs the nodes without starting them. `program` is the file that they run as `truba`. */
  static async install(plans: readonly NodePlan[], program = quickMain): Promise<Deployment> {
    const deployment = new Deployment();
    const { path } = deployment.directory;
    execFileSync(deployPath("make-secrets.sh"), [join(path, "secrets")]);
    const ports = new Set<number>();
    while (ports.size < 2 * plans.length) ports.add(await freePort());
    const addresses = [...ports].map((port) => `127.0.0.1:${port}`);
    for (const plan of plans) {
      const [address = "", http = ""] = addresses.splice(0, 2);
      const node = new DeployedNode(deployment, plan, { address, http });
      deployment.nodes.push(node);
      for (const folder of [plan.volume, "/usr/local/bin"])
        fs.mkdirSync(node.mapped(folder), { recursive: true });
      const launcher = `#!/bin/sh\nexec "${process.execPath}" "${program}" "$@"\n`;
      fs.writeFileSync(node.mapped("/usr/local/bin/truba"), launcher, { mode: 0o755 });
      for (const [target, name] of Object.entries(plan.secrets))
        fs.cpSync(join(path, "secrets", name), node.mapped(target));
    }
    return deployment;
  }

  node(at: number): DeployedNode {
    return must(this.nodes[at]);
  }

  token(name: "admin" | "app" | "metrics"): string {
    return fs.readFileSync(join(this.directory.path, "secrets", `${name}-token`), "utf8").trim();
  }

  /** Starts the nodes concurrently, and waits until their probes pass. */
  async start(nodes: readonly DeployedNode[] = this.nodes): Promise<void> {
    for (const node of nodes) node.start();
    for (const node of nodes) await node.ready();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.stop("SIGKILL")));
    this.directory[Symbol.dispose]();
  }
}

export class DeployedNode {
  readonly plan: NodePlan;
  readonly address: string;
  readonly http: string;
  readonly #deployment: Deployment;
  #process: RunningProcess | undefined;

  constructor(deployment: Deployment, plan: NodePlan, own: Record<"address" | "http", string>) {
    this.#deployment = deployment;
    this.plan = plan;
    this.address = own.address;
    this.http = own.http;
  }

  get data(): string {
    return this.mapped(must(this.plan.environment["TRUBA_DATA"]));
  }

  get ended(): Promise<Ended> {
    return must(this.#process).ended;
  }

  /** Rewrites paths and ports in the text for this node. Throws for a host that is not a node. */
  mapped(text: string): string {
    const { directory, nodes } = this.#deployment;
    const root = join(directory.path, this.plan.host);
    return text
      .replaceAll(/(?<![\w.])\/(var|etc|run|usr\/local)\//g, (path) => `${root}${path}`)
      .replaceAll(/([\w.-]+):(8765|8080)\b/g, (_, host: string, port: string) => {
        const isOwn = host === "0.0.0.0" || host === "127.0.0.1";
        const node = isOwn ? this : nodes.find(({ plan }) => plan.host === host);
        assert.ok(node !== undefined, `${host} is not the host of a node`);
        return port === "8765" ? node.address : node.http;
      });
  }

  /** Starts the node. The variables in `more` extend or override those of the plan. */
  start(more: Readonly<Record<string, string | undefined>> = {}): void {
    this.#process = this.#spawn(this.plan.command, { ...this.plan.environment, ...more });
  }

  stop(signal: NodeJS.Signals = "SIGTERM"): Promise<Ended | undefined> {
    return this.#process?.end(signal) ?? Promise.resolve(undefined);
  }

  /** Runs a command to completion, as if on the node's machine. */
  run(words: readonly string[], variables = this.plan.environment): Promise<Ended> {
    return this.#spawn(words, variables).killAfter(60_000);
  }

  async isReady(): Promise<boolean> {
    for (const probe of this.plan.probes) if ((await this.run(probe)).code !== 0) return false;
    return true;
  }

  /** Waits until the node's output matches the pattern. */
  prints(words: RegExp): Promise<void> {
    const output = (): string => `${this.#process?.stdout}${this.#process?.stderr}`;
    return eventually(() => words.test(output()), output, 60_000);
  }

  async ready(): Promise<void> {
    await this.prints(/ready on/);
    const holds = async () => (await this.isReady()) || sleep(200, false);
    await eventually(holds, () => `${this.plan.host} is not ready: ${this.#process?.stderr}`);
  }

  connect(): Promise<Truba> {
    return connect(this.address, { token: this.#deployment.token("app") });
  }

  #spawn(
    words: readonly string[],
    variables: Readonly<Record<string, string | undefined>>,
  ): RunningProcess {
    const mapped = Object.entries(variables).flatMap(([name, value]) =>
      value === undefined ? [] : [[name, this.mapped(value)]],
    );
    const folders = [this.mapped("/usr/local/bin"), dirname(process.execPath), process.env["PATH"]];
    return new RunningProcess(
      words.map((word) => this.mapped(word)),
      {
        input: "",
        directory: this.mapped(this.plan.volume),
        environment: { ...Object.fromEntries(mapped), PATH: folders.join(":") },
      },
    );
  }
}

/** Checks the first start, a stop, and that the first node rejoins with an empty volume. */
export async function assertLifecycle(deployment: Deployment): Promise<void> {
  const [first, ...others] = deployment.nodes;
  assert.ok(first !== undefined && others.length === 2);
  first.start();
  await first.prints(/waiting for a member/);
  assert.equal(await first.isReady(), false);
  await deployment.start(others);
  await first.ready();
  {
    await using db = await first.connect();
    await db.records().set("order", "paid");
  }
  assert.equal((await first.stop())?.code, 0);
  const volume = first.mapped(first.plan.volume);
  fs.rmSync(volume, { recursive: true });
  fs.mkdirSync(volume);
  await deployment.start([first]);
  // Once the node is ready, a rollout may stop the next one.
  await deployment.node(1).stop("SIGKILL");
  await assertOrderKept(first);
}

export async function assertOrderKept(node: DeployedNode): Promise<void> {
  await using db = await node.connect();
  assert.equal((await db.records().get("order"))?.text(), "paid");
  await db.records().set("invoice", "sent");
}
