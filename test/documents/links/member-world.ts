/** Complete nodes with in-memory document links, and a member list that the test controls. */
import assert from "node:assert/strict";
import { buffer } from "node:stream/consumers";
import { must } from "../../../src/base/assert.ts";
import { systemErrorCode } from "../../../src/base/errors.ts";
import type { Logger } from "../../../src/base/logger.ts";
import { MemoryFileSystem } from "../../../src/base/files/memory-file-system.ts";
import { SeededRandom } from "../../../src/base/seeded-random.ts";
import { VirtualClock } from "../../../src/base/time/virtual-clock.ts";
import type { Documents } from "../../../src/documents/documents.ts";
import type { ClusterPeer } from "../../../src/documents/links/cluster-peers.ts";
import { Links } from "../../../src/documents/links/links.ts";
import type { Accepted } from "../../../src/documents/vocabulary.ts";
import type { Node } from "../../../src/node/node.ts";
import { openNode } from "../../support/node-builder.ts";
import { add } from "../documents-world.ts";
import { peerAt } from "./linked-nodes.ts";
import { MemoryNetwork } from "./memory-links.ts";

/** A cluster's member list. */
export class Roster {
  members: Machine[] = [];
  readonly removed: string[] = [];
  readonly id: string;

  constructor(id: string) {
    this.id = id;
  }

  remove(machine: Machine): void {
    this.members = this.members.filter((member) => member !== machine);
    this.removed.push(machine.source);
  }
}

export interface MachineSetup {
  readonly roster?: Roster;
  /** Default: the source without its random part. */
  readonly address?: string;
  readonly listens?: boolean;
  readonly peers?: readonly string[];
  /** Sends no cluster id, and treats members as configured peers. */
  readonly hasNoCluster?: boolean;
}

export class MemberWorld {
  readonly clock = new VirtualClock();
  readonly network = new MemoryNetwork(this.clock);
  readonly roster = new Roster("production");
  readonly #machines: Machine[] = [];
  #seeds = 0;

  random(): SeededRandom {
    return new SeededRandom(++this.#seeds);
  }

  /** Starts a new member. */
  async join(source: string, setup: MachineSetup = {}): Promise<Machine> {
    const machine = new Machine(this, source, setup);
    this.#machines.push(machine);
    await machine.start();
    machine.roster.members.push(machine);
    return machine;
  }

  /** Starts the members `a`, `b` and `c`, and waits for their links. */
  async three(): Promise<[Machine, Machine, Machine]> {
    const all = [await this.join("a"), await this.join("b"), await this.join("c")] as const;
    await this.pass(1_500);
    return [...all];
  }

  pass(ms: number): Promise<void> {
    return this.clock.advance(ms);
  }

  /** Polls the condition as the cluster does, and resolves with the elapsed time. */
  async until(condition: () => boolean, maxMs: number): Promise<number> {
    for (let ms = 0; ms <= maxMs; ms += 20) {
      if (condition()) return ms;
      await this.pass(20);
    }
    return assert.fail(`not within ${maxMs} ms: ${String(condition)}`);
  }

  /** Advances the clock until `work` settles, and fails after `maxMs`. */
  async within<T>(maxMs: number, work: Promise<T>): Promise<T> {
    let isOver = false;
    const over = (): boolean => (isOver = true);
    work.then(over, over);
    await this.until(() => isOver, maxMs);
    return work;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const machine of this.#machines) await machine.stop();
  }
}

export class Machine {
  files = new MemoryFileSystem();
  isLeaving = false;
  nodeId = 0;
  /** Logged warnings and errors. */
  readonly warnings: string[] = [];
  readonly source: string;
  readonly address: string;
  readonly roster: Roster;
  readonly #world: MemberWorld;
  readonly #setup: MachineSetup;
  #running: { readonly node: Node; readonly links: Links } | undefined;

  constructor(world: MemberWorld, source: string, setup: MachineSetup) {
    this.#world = world;
    this.#setup = setup;
    this.source = source;
    this.address = setup.address ?? source.replace(/~.*/, "");
    this.roster = setup.roster ?? world.roster;
  }

  get documents(): Documents {
    return must(this.#running).node.documents;
  }

  get links(): Links {
    return must(this.#running).links;
  }

  async start(): Promise<void> {
    const world = this.#world;
    const { clock, network } = world;
    const { files, source, roster } = this;
    const { listens = true, peers = [], hasNoCluster = false } = this.#setup;
    const warn = (_facts: object, text: string): void => void this.warnings.push(text);
    const logger: Logger = { debug() {}, info() {}, warn, error: warn };
    const options = { name: source, partitions: 1, walSegmentBytes: 1_048_576 };
    const node = await world.within(
      1_000,
      openNode({ clock, files, logger, random: world.random(), ...options }),
    );
    this.nodeId = node.identity.nodeId;
    const dialer = network.dialer(this.address);
    const cluster = {
      id: roster.id,
      source,
      listens,
      dialer,
      members: () => roster.members.filter((each) => each !== this).map((each) => each.#listed()),
      removed: () => roster.removed,
    };
    const links = new Links({
      exchange: node.documents,
      dialer,
      clock,
      random: world.random(),
      logger,
      peers: peers.map(peerAt),
      ...(hasNoCluster ? {} : { cluster }),
    });
    if (listens)
      network.listen(this.address, { version: 1, accept: (link) => links.acceptTruba(link) });
    this.#running = { node, links };
    links.start();
  }

  async stop(): Promise<void> {
    if (this.#running === undefined) return;
    const { node, links } = this.#running;
    this.#running = undefined;
    this.#world.network.forget(this.address);
    links.stop();
    await this.#world.within(1_000, node.stop());
  }

  copyOfFolder(): MemoryFileSystem {
    const to = new MemoryFileSystem();
    copyFolder({ from: this.files, to }, "data");
    return to;
  }

  backup(): Promise<Buffer> {
    return this.#world.within(3_000, buffer(must(this.#running).node.backups.stream()));
  }

  /** Sets a key of the document, and waits until the change is durable on this node. */
  write(name: string, key: string, value: unknown = true): Promise<Accepted> {
    return this.#world.within(3_000, this.documents.patch(name, add(`/${key}`, value)));
  }

  /** Sets a key of the document, and waits until the change is final. */
  writeFinal(name: string, key: string, maxMs = 6_000): Promise<Accepted> {
    const patch = this.documents.patch(name, add(`/${key}`, true), { untilFinal: true });
    return this.#world.within(maxMs, patch);
  }

  async keys(name: string): Promise<readonly string[]> {
    const { text } = await this.#world.within(1_000, this.documents.read(name));
    return Object.keys(JSON.parse(text) as object);
  }

  status(name: string) {
    return this.#world.within(1_000, this.documents.status(name));
  }

  /** All transactions in their order, as `source:id operations`. */
  async history(name: string): Promise<readonly string[]> {
    const page = this.documents.history(name, { count: 1_000 });
    const { transactions } = await this.#world.within(1_000, page);
    return transactions.map(
      (each) => `${each.source}:${each.id} ${JSON.stringify(each.operations)}`,
    );
  }

  #listed(): ClusterPeer {
    const { nodeId: node, source, isLeaving } = this;
    const peer = this.#setup.listens === false ? undefined : peerAt(this.address);
    return { node, source, peer, isUp: this.#running !== undefined, isLeaving };
  }
}

/** Asserts that all machines have these keys, the same history, and no tentative change. */
export async function assertSettled(
  machines: readonly Machine[],
  name: string,
  keys: readonly string[],
) {
  const history = await must(machines[0]).history(name);
  for (const machine of machines) {
    assert.deepEqual(await machine.keys(name), keys.toSorted(), machine.source);
    assert.deepEqual(await machine.history(name), history);
    const { agreement, view } = await machine.status(name);
    assert.deepEqual([agreement, view.final], ["converged", view.transactions], machine.source);
  }
}

function copyFolder(files: { from: MemoryFileSystem; to: MemoryFileSystem }, folder: string): void {
  const { from, to } = files;
  to.makeDirectorySync(folder);
  for (const name of from.listSync(folder)) {
    const path = `${folder}/${name}`;
    try {
      const file = from.openSync(path, "read");
      const bytes = Buffer.alloc(file.sizeSync());
      file.readSync(bytes, 0);
      to.openSync(path, "create").writeSync(bytes, 0);
    } catch (error) {
      if (systemErrorCode(error) !== "EISDIR") throw error;
      copyFolder(files, path);
    }
  }
}
