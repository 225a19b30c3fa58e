/**
 * A simulated cluster: its hosts on one time line, the network between them, the operator, the
 * faults, and the checks after every event. It runs as its owner lets time pass.
 */
import { must } from "../../src/base/assert.ts";
import type { Random } from "../../src/base/random.ts";
import type { Node } from "../../src/node/node.ts";
import type { Message } from "../../src/raft/vocabulary.ts";
import { SimulationError } from "../node-state.ts";
import type { SimulatedClock } from "../simulated-clock.ts";
import { Checks } from "./checks.ts";
import type { ClusterPort, Oracle } from "./cluster-port.ts";
import { Directory } from "./directory.ts";
import { DocumentRun } from "./document-run.ts";
import type { DocumentDraw } from "./document-run.ts";
import { Host } from "./host.ts";
import type { Death, HostWorld } from "./host.ts";
import { JoinedNodes } from "./joined-nodes.ts";
import { Membership } from "./membership.ts";
import { MessageNetwork } from "./message-network.ts";
import { Nemesis } from "./nemesis.ts";
import { Promises } from "./promises.ts";
import { StreamNetwork } from "./stream-network.ts";
import { drawInterval } from "./swarm.ts";
import type { Swarm } from "./swarm.ts";
import type { Trace } from "./trace.ts";
import type { Packet } from "./transport.ts";
import { Upgrades } from "./upgrades.ts";

/** How long it is between two looks whether something is violated in a promise's continuation. */
const stepMs = 50;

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
  readonly network: MessageNetwork<Packet>;
  /** Both of the seeds with the shipped transport. */
  readonly streams: StreamNetwork | undefined;
  readonly joined: JoinedNodes | undefined;
  /** Of a run that begins at feature level 1. */
  readonly upgrades: Upgrades | undefined;
  readonly checks: Checks;
  readonly membership: Membership;
  readonly nemesis: Nemesis;
  /** Processes that ended; checkpoints that went from one host to another. */
  deaths = 0;
  checkpointsInstalled = 0;
  /** Of a run that has documents. */
  readonly documents: DocumentRun | undefined;
  #violation: SimulationError | undefined;
  #healing = false;
  readonly #downListeners: ((host: number) => void)[] = [];
  readonly #suspicionListeners: ((host: number) => void)[] = [];
  /** Hosts that have sent something, and are looked at before it arrives. */
  readonly #senders = new Set<Host>();

  constructor(parts: {
    time: SimulatedClock;
    random: Random;
    trace: Trace;
    swarm: Swarm;
    documents?: DocumentDraw | undefined;
    /** For the operator of a rolling upgrade, which needs the shipped transport. */
    upgrade?: Random | undefined;
  }) {
    const { time, random, trace, swarm, documents } = parts;
    this.time = time;
    this.random = random;
    this.trace = trace;
    this.swarm = swarm;
    this.partitions = swarm.partitions;
    this.hosts = Array.from({ length: swarm.hosts }, (_, host) => host);
    this.directory = new Directory(swarm, random);
    this.network = new MessageNetwork<Packet>({
      clock: time,
      random,
      hosts: swarm.hosts,
      weather: swarm.weather,
      trace,
      deliver: (to, from, packet) => {
        // The message may rest on writes that became durable between two tasks.
        this.ranTask(must(this.machines[from]));
        must(this.machines[to]).deliver(from, packet);
      },
    });
    if (swarm.network === "streams") {
      this.streams = new StreamNetwork(time, random, this.network);
      this.joined = new JoinedNodes(this, this.streams);
      this.upgrades = parts.upgrade && new Upgrades(this, parts.upgrade);
    }
    this.checks = new Checks(trace, swarm.partitions);
    this.machines = this.hosts.map((number) => new Host(number, this));
    if (documents !== undefined) this.documents = new DocumentRun(this, documents);
    this.membership = new Membership({
      time,
      random,
      trace,
      directory: this.directory,
      hosts: this.machines,
      partitions: swarm.partitions,
      whimEveryMs: swarm.changeEveryMs,
      hasty: swarm.hasty,
    });
    this.nemesis = new Nemesis({
      time,
      random,
      trace,
      swarm,
      hosts: this.machines,
      network: this.network,
      mayLose: (host) => this.joined?.mayLose(host) !== false && this.membership.mayLose(host),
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
      if (this.joined === undefined || host.number === 0) host.start();
      else this.#startLater(host, drawInterval(this.random, this.swarm.safetyMs / 20));
    }
    (this.joined ?? this.membership).start();
    this.nemesis.start();
    this.documents?.start();
    this.upgrades?.start();
  }

  nodeOn(host: number): Node | undefined {
    return this.machines[host]?.node;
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

  /** No more faults: all machines run, and the network is as it should be. */
  heal(): void {
    this.trace.say("fault", -1, "all is healed");
    this.#healing = true;
    this.nemesis.stop();
    this.upgrades?.stop();
    (this.joined ?? this.membership).calm();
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
    this.joined?.look(host, node);
    this.upgrades?.look(host, node);
    this.checks.look(host, node);
  }

  opened(host: Host): void {
    const node = must(host.node);
    this.joined?.opened(host, node);
    this.#eachReplica(host, (copy) => {
      const damage = node.retired.find(
        ({ partition, replica }) => partition === copy.partition && replica === copy.replica,
      )?.reason;
      if (damage !== undefined && !host.doubtful)
        this.violate(
          new SimulationError(
            `P7: host ${host.number} retires its copy of partition ${copy.partition}, which nothing has damaged: ${damage}`,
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
    if (this.streams === undefined) return;
    this.trace.mix("message", host.number, message.to, ++this.network.sent, message.type);
    if (this.#senders.has(host)) return;
    this.#senders.add(host);
    this.time.soon(() => {
      this.#senders.delete(host);
      this.ranTask(host);
    });
  }

  checkpointInstalled(): void {
    this.checkpointsInstalled++;
  }

  /** Keeps the first violation for {@link pass} to throw, since foreign code is running here. */
  violate(error: SimulationError): void {
    this.#violation ??= error;
  }

  /** For places where an exception would reach foreign code. */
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

  #eachReplica(host: Host, visit: (copy: NonNullable<ReturnType<Directory["on"]>>) => void): void {
    for (let partition = 0; partition < this.partitions; partition++) {
      const copy = this.directory.on(partition, host.number);
      if (copy !== undefined) visit(copy);
    }
  }
}
