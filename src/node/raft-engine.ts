/** The engine of a node whose log is in its own WAL, alone or as a member of a cluster. */
import type { FileSystem } from "../base/files/file-system.ts";
import { MemoryFileSystem } from "../base/files/memory-file-system.ts";
import type { ClusterView } from "../cluster/cluster-view.ts";
import type { Cluster } from "../cluster/cluster.ts";
import type { NodeWatch } from "../partition/failure-detector.ts";
import type { Wal } from "../wal/wal.ts";
import type { Engine, UpgradeNote } from "./engine.ts";
import type { Identity } from "./identity/identity.ts";
import type { OpenedDirectory } from "./start/node-start.ts";

export class RaftEngine implements Engine {
  readonly view: ClusterView;
  readonly upgradeNote: UpgradeNote;
  readonly watch: NodeWatch;
  readonly canKeepValues: boolean;
  readonly documentRefusal = undefined;
  readonly defersTurns = true;
  readonly connection = "none";
  readonly #identity: Identity;
  readonly #wal: Wal;

  constructor(files: FileSystem, { identity, wal, lock }: OpenedDirectory, peers: Cluster) {
    this.view = peers.view;
    this.upgradeNote = lock;
    this.watch = peers;
    // In files that are in memory, values would only escape the memory limit.
    this.canKeepValues = !(files instanceof MemoryFileSystem);
    this.#identity = identity;
    this.#wal = wal;
  }

  get isAlone(): boolean {
    return !this.isMember;
  }

  get isMember(): boolean {
    return this.#identity.membership !== undefined;
  }

  get busy(): boolean {
    return this.#wal.busy;
  }

  nameOf(id: number): string | undefined {
    return this.#identity.membership?.roster.members.find(({ node }) => node === id)?.name;
  }

  // The node drives the Raft logs together with the WAL, which leaves nothing to do here.
  async start(): Promise<void> {}
  flush(): void {}
  tick(): void {}
  async stop(): Promise<void> {}
  disconnect(): void {}
}
