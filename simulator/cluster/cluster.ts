/**
 * A simulated cluster: its hosts on one time line, the network between them, the faults, and the
 * checks after every event. It runs as its owner lets time pass.
 */
import { must } from "../../src/base/assert.ts";
import type { Random } from "../../src/base/random.ts";
import type { RaftGroup } from "../../src/log/raft/raft-group.ts";
import type { Node } from "../../src/node/node.ts";
import { type Message, messageTypes, roles } from "../../src/raft/vocabulary.ts";
import { SimulationError } from "../node-state.ts";
import type { SimulatedClock } from "../simulated-clock.ts";
import { Checks } from "./checkers/checks.ts";
import type { ClusterPort, Oracle } from "./cluster-port.ts";
import { Directory, type PlacedReplica } from "./directory.ts";
import { DocumentRun } from "./document-run.ts";
import type { DocumentDraw } from "./document-run.ts";
import { Host } from "./host.ts";
import type { Death, HostWorld } from "./host.ts";
import { JoinedNodes } from "./joined-nodes.ts";
import { LateDuplicates } from "./network/late-duplicates.ts";
import { Nemesis } from "./nemesis.ts";
import { Paths } from "./network/paths.ts";
import { Promises } from "./checkers/promises.ts";
import { StreamNetwork } from "./network/stream-network.ts";
import { drawInterval } from "./swarm.ts";
import type { Swarm } from "./swarm.ts";
import type { Trace } from "./trace.ts";
import { type UpgradePlan, Upgrades } from "./upgrades.ts";

/** The interval between checks for violations reported from promise callbacks. */
const stepMs = 50;
const messageNames: ReadonlyMap<number, string> = new Map(
  Object.entries(messageTypes).map(([name, type]) => [type, name]),
);

export class Cluster implements ClusterPort, HostWorld {
  readonly #promises = new Promises();
  readonly partitions: number;
  readonly hosts: readonly number[];
  readonly machines: readonly Host[];
  readonly time: SimulatedClock;
  readonly random: Random;
  readonly trace: Trace;
  readonly swarm: Swarm;
  readonly directory: Directory;
  readonly network: Paths;
  readonly streams: StreamNetwork;
  readonly joined: JoinedNodes;
  /** Set if the run begins below the highest feature level. */
  readonly upgrades: Upgrades | undefined;
  /** Wiped hosts return under their old names, and so replace their old members. */
  readonly keepsNames: boolean;
  readonly checks: Checks;
  readonly nemesis: Nemesis;
  /** Counts of ended processes and of checkpoints transferred between hosts. */
  deaths = 0;
  checkpointsInstalled = 0;
  /** Number of Raft messages sent. */
  messages = 0;
  /** Set if the run has documents. */
  readonly documents: DocumentRun | undefined;
  readonly #duplicates: LateDuplicates | undefined;
  #violation: SimulationError | undefined;
  #healing = false;
  readonly #downListeners: ((host: number) => void)[] = [];
  readonly #suspicionListeners: ((host: number) => void)[] = [];
  /** Hosts that have sent a message and are checked before it arrives. */
  readonly #senders = new Set<Host>();

  constructor(parts: {
    time: SimulatedClock;
    random: Random;
    trace: Trace;
    swarm: Swarm;
    documents?: DocumentDraw | undefined;
    /** Set if the run has a rolling upgrade. */
    upgrade?: UpgradePlan | undefined;
  }) {
    const { time, random, trace, swarm, documents } = parts;
    this.time = time;
    this.random = random;
    this.trace = trace;
    this.swarm = swarm;
    this.partitions = swarm.partitions;
    this.hosts = Array.from({ length: swarm.hosts }, (_, host) => host);
    this.directory = new Directory(swarm.partitions);
    this.network = new Paths(time, swarm);
    this.streams = new StreamNetwork(time, random, this.network);
    if (swarm.network === "datagrams") this.#duplicates = new LateDuplicates(this.directory);
    this.joined = new JoinedNodes(this, this.streams);
    this.upgrades = parts.upgrade && new Upgrades(this, parts.upgrade);
    this.keepsNames = swarm.keepsNames && this.upgrades === undefined;
    this.checks = new Checks(trace, swarm.partitions);
    this.machines = this.hosts.map((number) => new Host(number, this));
    if (documents !== undefined) this.documents = new DocumentRun(this, documents);
    this.nemesis = new Nemesis({
      time,
      random,
      trace,
      swarm,
      hosts: this.machines,
      network: this.network,
      mayLose: (host) => this.joined.mayLose(host),
      loseReplicas: (host) => this.#eachReplica(host, (copy) => (copy.state = "lost")),
      doubtReplicas: (host) => {
        host.doubtful = true;
        host.rots++;
        this.#eachReplica(host, (copy) => (copy.doubtful = true));
      },
    });
  }

  start(): void {
    for (const host of this.machines) {
      if (host.number === 0) host.start();
      else this.#startLater(host, drawInterval(this.random, this.swarm.safetyMs / 20));
    }
    this.joined.start();
    this.nemesis.start();
    this.documents?.start();
    this.upgrades?.start();
  }

  nodeOn(host: number): Node | undefined {
    return this.machines[host]?.node;
  }

  /** The replica that leads a partition in the highest term. */
  leader(partition: number): RaftGroup | undefined {
    let found: RaftGroup | undefined;
    for (const host of this.machines) {
      const group = host.group(partition);
      if (group === undefined || group.raft.role !== roles.leader) continue;
      if (found === undefined || group.raft.term > found.raft.term) found = group;
    }
    return found;
  }

  arrive(host: number, task: () => void): void {
    must(this.machines[host]).arrive(task);
  }

  onHostDown(listener: (host: number) => void): void {
    this.#downListeners.push(listener);
  }

  onHostSuspected(listener: (host: number) => void): void {
    this.#suspicionListeners.push(listener);
  }

  suspected(host: number): void {
    for (const listener of this.#suspicionListeners) listener(host);
  }

  /** Lets time pass. Throws any violation found meanwhile. */
  async pass(ms: number): Promise<void> {
    const end = this.time.monotonicMs() + ms;
    while (this.time.monotonicMs() < end) {
      await this.time.advanceSettled(Math.min(stepMs, end - this.time.monotonicMs()));
      if (this.#violation !== undefined) throw this.#violation;
    }
  }

  /** Ends all faults, restarts stopped machines and restores the network. */
  heal(): void {
    this.trace.say("fault", -1, "all is healed");
    this.#healing = true;
    this.nemesis.stop();
    this.upgrades?.stop();
    this.joined.calm();
    this.documents?.calm();
    this.network.heal();
    for (const host of this.machines) {
      host.heal();
      if (host.state === "down") this.#startLater(host, 1);
    }
  }

  get oracle(): Oracle {
    return {
      committed: (partition) => this.checks.committed(partition),
      times: this.checks.times,
      violate: (error) => this.violate(error),
    };
  }

  // Reports from the hosts.

  ranTask(host: Host): void {
    const { node } = host;
    if (node === undefined || this.#violation !== undefined) return;
    host.damagedPartitions = [...node.damaged.keys()];
    this.joined.look(host, node);
    this.upgrades?.look(host, node);
    this.checks.look(host, node);
    this.#duplicates?.look(host);
    this.nemesis.look(host);
  }

  opened(host: Host): void {
    const node = must(host.node);
    this.joined.opened(host, node);
    this.#eachReplica(host, (copy) => {
      const damage = [...node.damaged.values(), ...node.retired].find(
        ({ partition, replica }) => partition === copy.partition && replica === copy.replica,
      )?.reason;
      if (
        damage !== undefined &&
        !host.doubtful &&
        !host.damagedPartitions.includes(copy.partition)
      )
        this.violate(
          new SimulationError(
            `P7: host ${host.number} retired its undamaged replica of partition ${copy.partition}: ${damage}`,
          ),
        );
      if (damage !== undefined) {
        copy.state = "lost";
        this.trace.say(
          "members",
          copy.partition,
          `r${copy.replica} on h${host.number} is retired: ${damage}`,
        );
      }
      copy.doubtful = false;
    });
    host.doubtful = false;
    this.documents?.opened(host);
    this.#guard(() => this.#promises.opened(node));
    this.#guard(() => this.ranTask(host));
  }

  dies(host: Host, how: Death): void {
    const { node } = host;
    if (node !== undefined) this.#guard(() => this.checks.ended(host, node));
    this.checkpointsInstalled += node?.peers.checkpoints.installed ?? 0;
    this.documents?.died(host, how);
  }

  diskReplaced(host: Host): void {
    this.documents?.diskReplaced(host);
  }

  died(host: Host): void {
    this.deaths++;
    for (const listener of this.#downListeners) listener(host.number);
    const downMs = this.#healing ? 10 : 1 + drawInterval(this.random, this.swarm.downMs);
    this.#startLater(host, downMs);
  }

  sent(host: Host, partition: number, message: Message): void {
    const { node } = host;
    if (node !== undefined) this.#guard(() => this.#promises.leaves(node, partition, message));
    this.#duplicates?.sent(host, partition, message);
    if (this.trace.verbose) this.trace.tell("message", partition, textOf(host, message));
    this.trace.mix("message", host.number, message.to, ++this.messages, message.type);
    if (this.#senders.has(host)) return;
    this.#senders.add(host);
    this.time.soon(() => {
      this.#senders.delete(host);
      this.ranTask(host);
    });
  }

  /** Saves the first violation for {@link pass} to throw, since the caller may be product code. */
  violate(error: SimulationError): void {
    this.#violation ??= error;
  }

  /** Runs a check where an exception would otherwise propagate into product code. */
  #guard(look: () => void): void {
    try {
      look();
    } catch (error) {
      this.violate(error instanceof SimulationError ? error : new SimulationError(String(error)));
    }
  }

  #startLater(host: Host, ms: number): void {
    this.time.after(ms, () => {
      if (host.state === "down") host.start();
    });
  }

  #eachReplica(host: Host, visit: (copy: PlacedReplica) => void): void {
    for (let partition = 0; partition < this.partitions; partition++) {
      const copy = this.directory.on(partition, host.number);
      if (copy !== undefined) visit(copy);
    }
  }
}

function textOf(host: Host, message: Message): string {
  const { type, from, to, term, index, logTerm, commit, entries, reject } = message;
  return `h${host.number} ${messageNames.get(type)} r${from}>r${to} term ${term} at ${index}/${logTerm} commit ${commit} entries ${entries.length}${reject ? " reject" : ""}`;
}
