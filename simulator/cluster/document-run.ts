/** The documents of a run: links, writers, the watch, and the final checks. */
import { must } from "../../src/base/assert.ts";
import type { Clock } from "../../src/base/time/clock.ts";
import type { Random } from "../../src/base/random.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import { checkDocument } from "./checkers/document-checks.ts";
import { DocumentEnd } from "./checkers/document-end.ts";
import { DocumentNet } from "./network/document-net.ts";
import { DocumentNodes } from "./document-nodes.ts";
import type { DocumentShape } from "./workloads/document-shape.ts";
import { DocumentWatch } from "./checkers/document-watch.ts";
import { DocumentWorkload } from "./workloads/document-workload.ts";
import type { Death, Host } from "./host.ts";
import type { Paths } from "./network/paths.ts";
import type { SimulationError } from "../node-state.ts";
import type { Trace } from "./trace.ts";
import { Violation } from "./violation.ts";

/** The drawn shape of the documents, and the source of further draws. */
export interface DocumentDraw {
  readonly shape: DocumentShape;
  readonly random: Random;
  /** While this is false, the nodes keep their links, but no client writes. */
  readonly isWritten: () => boolean;
}

/** The needed parts of the cluster. */
export interface DocumentWorld {
  readonly time: Clock;
  readonly trace: Trace;
  readonly machines: readonly Host[];
  readonly network: Paths;
  pass(ms: number): Promise<void>;
  violate(error: SimulationError): void;
}

export class DocumentRun {
  readonly net: DocumentNet;
  readonly workload: DocumentWorkload;
  readonly watch: DocumentWatch;
  readonly #cluster: DocumentWorld;
  readonly #shape: DocumentShape;
  readonly #nodes: DocumentNodes;

  /** The cluster's hosts and network must already exist. */
  constructor(cluster: DocumentWorld, { shape, random, isWritten }: DocumentDraw) {
    const { time, trace, machines, network } = cluster;
    this.#cluster = cluster;
    this.#shape = shape;
    this.#nodes = new DocumentNodes(machines);
    this.net = new DocumentNet({
      time,
      random: new SeededRandom(random.u32()),
      trace,
      hosts: machines.length,
      network,
      shape,
    });
    this.watch = new DocumentWatch({
      clock: time,
      nodes: this.#nodes,
      names: shape.names,
      everyMs: shape.watchEveryMs,
      violate: (error) => cluster.violate(error),
    });
    this.workload = new DocumentWorkload({
      clock: time,
      random: new SeededRandom(random.u32()),
      trace,
      nodes: this.#nodes,
      shape,
      isWritten,
      evicting: (document) => this.watch.evicting(document),
      knowsAll: (host, document) => this.watch.knowsAll(host, document),
    });
  }

  /** Writes that were acknowledged. */
  get acknowledged(): number {
    return this.workload.writes.filter(({ fate }) => fate === "acknowledged").length;
  }

  start(): void {
    this.net.start();
    this.workload.start();
    this.watch.start();
  }

  /** Called once all faults are healed. */
  calm(): void {
    this.workload.stop();
    this.net.calm();
  }

  opened(host: Host): void {
    this.net.opened(host);
  }

  died(host: Host, how: Death): void {
    this.net.died(host, how);
    this.watch.hostDown(host.number);
  }

  diskReplaced(host: Host): void {
    this.watch.diskLost(host.number);
  }

  /** After the cluster has healed. Throws SimulationError. */
  async require(): Promise<void> {
    const { time, trace } = this.#cluster;
    // A plain peer that only dials is never read, so none of its writes arrives.
    const plain = this.#shape.plain?.listens === true ? (this.net.plain?.written ?? []) : [];
    const end = new DocumentEnd({
      clock: time,
      trace,
      nodes: this.#nodes,
      names: this.#shape.names,
      pass: (ms) => this.#cluster.pass(ms),
    });
    const found = await end.require(plain.length);
    this.watch.stop();
    for (const [name, ends] of found) {
      const evicted = this.workload.evicted.filter(({ document }) => document === name);
      checkDocument({
        name,
        ends,
        writes: this.workload.writes.filter(({ document }) => document === name),
        plain,
        evicted: new Set(evicted.map(({ source }) => source)),
        finalsHold: this.watch.births(name) === 0,
        isLost: (host, disk) => this.#nodes.disk(host) !== disk,
      });
      for (const { host } of ends) await this.#recheckFinals(host, name);
    }
  }

  /**
   * Starts a checkpoint between two patches of one journal entry, then kills the node. Random runs
   * rarely hit this case, and peers hide the loss when they do. Throws Violation.
   */
  async drill(): Promise<void> {
    const host = must(this.#cluster.machines[0]);
    await this.#until(() => host.node !== undefined);
    const { documents } = must(host.node);
    const put = (text: string) => documents.put("drill", text);
    const acknowledged = { id: 0 };
    void (async () => {
      await put("1");
      await documents.checkpoint();
      const before = put("2");
      await withinTurn();
      const checkpoint = documents.checkpoint();
      await withinTurn();
      const [after] = await Promise.all([put("3"), before, checkpoint]);
      acknowledged.id = must(after.id);
    })();
    await this.#until(() => acknowledged.id > 0);
    for (const { number } of this.#cluster.machines) this.#cluster.network.block(number, 0);
    host.die("kill");
    await this.#until(() => host.node !== undefined);
    const held = host.node?.documents.head("drill")?.vclock[documents.sourceOf("drill")];
    if (held !== acknowledged.id)
      throw new Violation(-1, `P1: h0 acknowledged ${acknowledged.id} patches, and has ${held}`);
  }

  async #until(holds: () => boolean): Promise<void> {
    for (let waitedMs = 0; !holds(); waitedMs += 20) {
      if (waitedMs > 60_000) throw new Violation(-1, "the drill of documents does not end");
      await this.#cluster.pass(20);
    }
  }

  /** Checks from the beginning that old final transactions are unchanged. */
  async #recheckFinals(host: number, name: string): Promise<void> {
    this.watch.hostDown(host);
    const state = { over: false };
    const look = this.watch.look(host, name).finally(() => {
      state.over = true;
    });
    look.catch(() => {});
    while (!state.over) await this.#cluster.pass(1);
    await look;
  }
}

/** Lets promises settle without running a turn of the node. */
async function withinTurn(): Promise<void> {
  for (let step = 0; step < 50; step++) await Promise.resolve();
}
