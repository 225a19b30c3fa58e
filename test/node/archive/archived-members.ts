/** Members in virtual time that share an archive, each through its own client of the store. */
import { compress } from "../../../src/node/archive/compression.ts";
import {
  type CallFate,
  SimulatedStore,
  type StoreCall,
} from "../../../simulator/simulated-store.ts";
import { must } from "../../../src/base/assert.ts";
import { silentLogger } from "../../../src/base/logger.ts";
import { type Base, decodeBase, numberOfKey } from "../../../src/node/archive/archive-format.ts";
import type { ArchiveOptions, ArchiveReport } from "../../../src/node/archive/archive-options.ts";
import { archiveWarning } from "../../../src/server/status/archive-status.ts";
import { type Machine, Machines } from "../../cluster/machines.ts";
import type { StartOptions } from "../../server/member-world.ts";

export const backupEveryMs = 4_000;

export const outage = (): CallFate => ({ arrivalsMs: [], error: "NOCONNECTION" });

export type MemberOptions = StartOptions & { settings?: Partial<ArchiveOptions> };

export class ArchivedMembers extends Machines {
  readonly store = new SimulatedStore(this.time);
  readonly warnings: string[] = [];
  fateOf: (call: StoreCall) => CallFate = () => ({});

  override machine(host: string): Machine {
    const machine = super.machine(host);
    machine.logger = { ...silentLogger, warn: (_, text) => void this.warnings.push(text) };
    return machine;
  }

  /** The options for one start: the client of the store ends with its process. */
  optionsOf(machine: Machine, { settings, ...options }: MemberOptions = {}): StartOptions {
    const { objects } = this.store;
    const store = new SimulatedStore(this.time, { objects, client: machine.clock });
    store.fateOf = (call) => this.fateOf(call);
    const tuning = { compress };
    return { partitions: 1, archive: { store, backupEveryMs, tuning, ...settings }, ...options };
  }

  start(machine: Machine, options: MemberOptions = {}): Promise<Machine> {
    return machine.start(this.optionsOf(machine, options));
  }

  /** Lets a node for each letter of `hosts` join. */
  async grow(first: Machine, hosts: string, options: MemberOptions = {}): Promise<void> {
    const cluster = { join: [first.address], ...options.cluster };
    for (const host of hosts) await this.start(this.machine(host), { ...options, cluster });
  }

  keys(folder: string): string[] {
    return [...this.store.objects.keys()].filter((key) => key.startsWith(folder)).toSorted();
  }

  /** The timed backups, oldest first. */
  get backups(): Base[] {
    return this.keys("bases")
      .map((key) => decodeBase(must(this.store.objects.get(key)), must(numberOfKey(key))))
      .filter(({ isTimed }) => isTimed);
  }

  async nextBackup(maxMs = backupEveryMs + 2_000): Promise<Base> {
    const last = this.keys("bases").at(-1);
    await this.within(maxMs, () => this.keys("bases").at(-1) !== last);
    return must(this.backups.at(-1));
  }
}

export function reportOf({ node }: Machine): ArchiveReport {
  return must(node.archive?.report);
}

export function warningOf(machine: Machine): string {
  return archiveWarning(reportOf(machine)) ?? "";
}
