/**
 * Backups of random nodes while faults strike, and a restore of the last one.
 *
 *     backup    each partition has the digest that the log had at its position, and that position
 *               is at least the highest that any node had applied when the backup began
 *     restore   a power loss leaves a complete or rejected target; the restored node serves
 *               alone, nothing is leased, and no operation number of the old cluster is reused
 */
import { must } from "../../src/base/assert.ts";
import type { Environment } from "../../src/base/environment.ts";
import { TrubaError, errorText } from "../../src/base/errors.ts";
import { silentLogger } from "../../src/base/logger.ts";
import { type Random, randomBelow } from "../../src/base/random.ts";
import { restoreBackup } from "../../src/node/backup/restore.ts";
import { unpackBackup } from "../../src/node/backup/unpacking.ts";
import { Node } from "../../src/node/node.ts";
import { pick } from "../draws.ts";
import { SimulatedClock } from "../simulated-clock.ts";
import { SimulatedFileSystem } from "../simulated-file-system.ts";
import { SimulatedNetwork } from "../simulated-network.ts";
import { auditValues } from "../values/value-audit.ts";
import type { Cluster } from "./cluster.ts";
import { drawInterval } from "./swarm.ts";
import { Violation } from "./violation.ts";

interface Taken {
  readonly host: number;
  readonly chunks: readonly Buffer[];
  /** Per partition, the highest position applied on any node when the backup began. */
  readonly barriers: readonly number[];
}

const directory = "/restored";
const backupsPerRun = 6;

export class Backups {
  readonly #cluster: Cluster;
  readonly #random: Random;
  readonly #taken: Taken[] = [];
  #isOver = false;

  constructor(cluster: Cluster, random: Random) {
    this.#cluster = cluster;
    this.#random = random;
  }

  get count(): number {
    return this.#taken.length;
  }

  start(): void {
    const { time, machines, swarm } = this.#cluster;
    time.after(drawInterval(this.#random, swarm.safetyMs / backupsPerRun), () => {
      if (this.#isOver) return;
      const host = pick(this.#random, machines);
      host.arrive(() => void (host.node && this.#take(host.number, host.node)));
      this.start();
    });
  }

  stop(): void {
    this.#isOver = true;
  }

  /** Throws Violation. */
  async require(): Promise<void> {
    for (const taken of this.#taken) await this.#verify(taken);
    const last = this.#taken.at(-1);
    if (last !== undefined) await this.#restore(last.chunks);
  }

  async #take(host: number, node: Node): Promise<void> {
    const { checks, trace } = this.#cluster;
    const barriers = node.partitions.map(({ id }) => checks.applied(id).position);
    const chunks: Buffer[] = [];
    try {
      for await (const chunk of node.backups.stream()) chunks.push(chunk);
      this.#taken.push({ host, chunks, barriers });
      trace.say("client", -1, `h${host} has sent a backup`);
    } catch (error) {
      const text = `the backup of h${host} has failed: ${errorText(error)}`;
      trace.say("client", -1, text);
      // Such a backup was sent to its end, and must pass the same checks.
      if (text.includes("the backup is incomplete")) this.#taken.push({ host, chunks, barriers });
      const isGone =
        this.#cluster.nodeOn(host) !== node || !this.#cluster.machines[host]?.files.alive;
      if (!(error instanceof TrubaError) && !isGone)
        this.#cluster.violate(new Violation(-1, text, { cause: error }));
    }
  }

  async #verify({ host, chunks, barriers }: Taken): Promise<void> {
    const { environment, clock } = this.#machine();
    const faults: Violation[] = [];
    const unpacking = unpackBackup(environment, {
      chunks,
      directory,
      begin() {},
      partition: async ({ id, moment: { position }, state: { digest } }) => {
        const known = this.#cluster.checks.digestAt(id, position) ?? digest;
        const of = `Backup: partition ${id} from h${host} is at position ${position}`;
        if (position < must(barriers[id]))
          faults.push(new Violation(id, `${of}; ${barriers[id]} was applied before it began`));
        if (digest !== known)
          faults.push(new Violation(id, `${of} with digest ${digest}; the log had ${known}`));
      },
    });
    const { damagedValues } = await clock.drive(unpacking);
    if (damagedValues > 0 && must(this.#cluster.machines[host]).rots === 0)
      throw new Violation(-1, `Backup: that of h${host} has ${damagedValues} damaged values`);
    if (faults[0] !== undefined) throw faults[0];
  }

  async #restore(chunks: readonly Buffer[]): Promise<void> {
    const whole = this.#machine();
    await whole.clock.drive(restoreBackup(whole.environment, { chunks, directory }));
    const cut = this.#machine();
    cut.files.failAfter(randomBelow(this.#random, whole.files.operations));
    await cut.clock.drive(restoreBackup(cut.environment, { chunks, directory })).catch(() => {});
    const expected = await this.#restoredState(whole);
    cut.files.crash(this.#random);
    cut.files.restart();
    if (cut.files.listSync(directory).every((name) => name === "node.json.tmp")) return;
    const found = await this.#restoredState(cut).catch((error: unknown) => {
      if (errorText(error).includes("was interrupted")) return expected;
      throw error;
    });
    if (found !== expected)
      throw new Violation(-1, `Restore: after a power loss it has ${found}, not ${expected}`);
  }

  /** Starts the restored node, checks it, and returns a summary of its contents. */
  async #restoredState({
    environment,
    clock,
    files,
  }: ReturnType<typeof restoreMachine>): Promise<string> {
    files.failAfter(Infinity);
    const { network } = environment;
    const cluster = { version: "1", secret: undefined, admits: () => true, network };
    const node = await clock.drive(
      Node.open(environment, {
        dataDirectory: directory,
        walSegmentBytes: this.#cluster.swarm.segmentBytes,
        cluster: { ...cluster, join: [], deadAfterMs: 10_000 },
      }),
    );
    node.peers.start({ address: { host: "restored", port: 1 }, http: undefined });
    await clock.advanceSettled(200);
    for (const { id, number, serves, stack } of node.partitions) {
      const old = this.#cluster.checks.applied(id).number;
      if (!serves || node.identity.membership !== undefined)
        throw new Violation(id, "Restore: the node still acts as a member of the old cluster");
      if (number <= old)
        throw new Violation(
          id,
          `Restore: it is at operation ${number}; the old cluster used ${old}`,
        );
      if (stack.queues.totals.leased + stack.sessions.totals.active > 0)
        throw new Violation(id, "Restore: a lease or an epoch of the old cluster is still valid");
    }
    await clock.drive(auditValues(node));
    const texts = node.partitions.map(({ stack }) => `${stack.records.count} records`);
    for (const { name } of node.documents.stored) {
      await clock.drive(node.documents.read(name));
      await clock.advanceSettled(100);
      const { hash, transactions, final } = await clock.drive(node.documents.read(name));
      texts.push(`${name} ${hash}`);
      if (final < transactions)
        throw new Violation(-1, `Restore: ${final} of ${transactions} in ${name} are final`);
    }
    await clock.drive(node.stop());
    return texts.join(", ");
  }

  #machine(): ReturnType<typeof restoreMachine> {
    return restoreMachine(this.#random);
  }
}

/** Creates a machine with its own clock and an empty directory. */
export function restoreMachine(random: Random) {
  const clock = new SimulatedClock();
  const files = new SimulatedFileSystem({ clock, directories: [directory] });
  const network = new SimulatedNetwork({ clock, random });
  const environment: Environment = { clock, random, files, network, logger: silentLogger };
  return { environment, clock, files, directory };
}
