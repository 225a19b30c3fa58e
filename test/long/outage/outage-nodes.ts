/** Real nodes with little memory or a small disk. Their methods are those of the scenario's `Site`. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { sumOf } from "../soak/sampling.ts";
import type { Gauges, Resource } from "../../../simulator/outage/scenario.ts";
import { must } from "../../../src/base/assert.ts";
import { limits } from "../../../src/base/limits.ts";
import { recordedOwner } from "../../../src/base/ownership/owner-files.ts";
import { sizeText } from "../../../src/base/size.ts";
import type * as truba from "../../../src/index.ts";
import { main, builtLibrary } from "../../support/build.ts";
import { sameDigests } from "../cluster/cluster-rounds.ts";
import { ProcessCluster } from "../../support/processes/cluster.ts";
import { fourPartitions } from "../../support/processes/program.ts";
import { Program } from "../../support/processes/library-program.ts";
import { TemporaryDirectory } from "../../support/resources.ts";

const diskBytes = 256 * 2 ** 20;
const lastWordsLength = 2_000;

/** A place for each node's data, which is a small tmpfs if the disk is the scarce resource. */
export class Volumes implements Disposable {
  readonly resource: Resource;
  readonly directory = new TemporaryDirectory();
  readonly #mounts: string[] = [];

  constructor(resource: Resource) {
    this.resource = resource;
  }

  /** Returns the path of a data directory. */
  add(name: string): string {
    const path = join(this.directory.path, name);
    mkdirSync(path);
    if (this.resource === "disk") {
      execFileSync("mount", ["-t", "tmpfs", "-o", `size=${diskBytes},mode=700`, "none", path]);
      this.#mounts.push(path);
    }
    return join(path, "data");
  }

  [Symbol.dispose](): void {
    for (const path of this.#mounts) execFileSync("umount", ["--lazy", path]);
    this.directory[Symbol.dispose]();
  }
}

const sharing = `
const [library, data, options] = process.argv.slice(1);
await (await import(library)).open(data, JSON.parse(options));
setInterval(() => {}, 60_000);
console.log("ready");
`;

/** Two processes that can own a shared directory. */
export class SharingProcesses implements AsyncDisposable {
  readonly #volumes: Volumes;
  readonly #data: string;
  readonly #programs = new Set<Program>();
  #db: truba.EmbeddedTruba | undefined;

  constructor(volumes: Volumes) {
    this.#volumes = volumes;
    this.#data = volumes.add("shared");
  }

  get lastWords(): string {
    return [...this.#programs].map(({ text }) => text.slice(-lastWordsLength)).join("\n");
  }

  async start(library: typeof truba): Promise<truba.Truba> {
    await this.#add();
    await this.#add();
    this.#db = await library.open(this.#data, { shared: "client" });
    return this.#db;
  }

  async measure(): Promise<Gauges[]> {
    for (const { child } of this.#programs)
      assert.equal(child.exitCode ?? child.signalCode, null, "a process has ended");
    return [gaugesIn(await must(this.#db).metrics())];
  }

  async kill(): Promise<void> {
    const { pid } = must(recordedOwner(this.#data));
    const owner = must([...this.#programs].find(({ child }) => child.pid === pid));
    this.#programs.delete(owner);
    await owner.end("SIGKILL");
    await this.#add();
  }

  /** There is only one replica. A backup reads all its rows and values. */
  async checkReplicas(): Promise<void> {
    await must(this.#db).backup(join(this.#volumes.directory.path, "backup"));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#programs].map((program) => program.end("SIGKILL")));
  }

  async #add(): Promise<void> {
    const { resource, directory } = this.#volumes;
    const options = { shared: true, ...(resource === "memory" && { maxMemory: "32MiB" }) };
    const args = [builtLibrary, this.#data, JSON.stringify(options)];
    const program = new Program(["--input-type=module", "-e", sharing, ...args], directory.path);
    this.#programs.add(program);
    assert.ok(await program.says(/^ready$/m, 60_000), program.text);
  }
}

/** Three members of a cluster, or two servers on a database. */
export class Servers implements AsyncDisposable {
  /** The highest resident memory of any process so far. */
  peakBytes = 0;
  readonly #volumes: Volumes;
  readonly #cluster: ProcessCluster;
  readonly #isOnDatabase: boolean;

  constructor(volumes: Volumes, databaseUrl: string | undefined) {
    const flags = databaseUrl === undefined ? [] : ["--log", databaseUrl];
    if (volumes.resource === "memory") flags.push("--max-memory", String(limits.memoryMinBytes));
    this.#volumes = volumes;
    this.#cluster = new ProcessCluster({ flags: [...fourPartitions, ...flags] });
    this.#isOnDatabase = databaseUrl !== undefined;
  }

  get lastWords(): string {
    return this.#cluster.nodes.map(({ stderr }) => stderr.slice(-lastWordsLength)).join("\n");
  }

  async start(library: typeof truba): Promise<truba.Truba> {
    for (const name of this.#isOnDatabase ? ["n1", "n2"] : ["n1", "n2", "n3"])
      await this.#cluster.add({ main, data: this.#volumes.add(name), flags: ["--name", name] });
    await this.#cluster.whole();
    return library.connect(this.#cluster.nodes.map(({ address }) => address));
  }

  measure(): Promise<Gauges[]> {
    this.#checkPeaks();
    return Promise.all(
      this.#cluster.nodes.map(async ({ url }) =>
        gaugesIn(await (await fetch(`${url}/metrics`)).text()),
      ),
    );
  }

  async kill(): Promise<void> {
    const node = this.#isOnDatabase ? this.#cluster.node(0) : await this.#cluster.leader();
    this.#checkPeaks();
    await node.kill();
    await node.start();
  }

  async checkReplicas(): Promise<void> {
    await this.#cluster.whole();
    await sameDigests(this.#cluster);
    this.#checkPeaks();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#cluster[Symbol.asyncDispose]();
  }

  #checkPeaks(): void {
    for (const { pid, address } of this.#cluster.nodes) {
      const status = readFileSync(`/proc/${pid}/status`, "latin1");
      const bytes = 1_024 * Number(/^VmHWM:\s+(\d+) kB$/m.exec(status)?.[1]);
      this.peakBytes = Math.max(this.peakBytes, bytes);
      if (this.#volumes.resource === "memory")
        assert.ok(bytes <= limits.memoryMinBytes, `P8: ${address} has used ${sizeText(bytes)}`);
    }
  }
}

function gaugesIn(metrics: string): Gauges {
  const freeBytes = sumOf(metrics, ["truba_disk_free_bytes"]);
  const neededBytes = diskBytes * limits.diskReserveMaxRatio + limits.walSegmentMinBytes;
  const fillRatio = sumOf(metrics, ["truba_memory_fill_ratio"]);
  // A node also refuses data for the sake of another member.
  const isMemoryFull = sumOf(metrics, ["truba_memory_full"]) === 1 && fillRatio >= 0.95;
  return { fillRatio, freeBytes, isFull: isMemoryFull || freeBytes < neededBytes };
}
