/** The benchmarks, in the order in which main.ts runs them. Each is the file NAME.ts. */
import {
  type Need,
  compiler,
  disk,
  etcd,
  nats,
  peerPackages,
  postgres,
  redis,
  redisBenchmark,
  seaweed,
} from "./harness/needs.ts";

export interface Benchmark {
  /** On two slow cores. All together may take 120. */
  readonly minutes: number;
  readonly needs: readonly Need[];
  /** The page with its figures, if not bench/README.md. */
  readonly page?: string;
  /** It takes `--against CHECKOUT`. */
  readonly comparesBuilds?: true;
  /** Its figures do not depend on the machine's speed, so a busy machine can measure them. */
  readonly isUntimed?: true;
}

const table = {
  peers: {
    minutes: 26,
    needs: [peerPackages, redis, postgres, nats, compiler, disk(5)],
    comparesBuilds: true,
  },
  host: { minutes: 7, needs: [postgres, compiler, disk(2)], comparesBuilds: true },
  payloads: { minutes: 24, needs: [redis, redisBenchmark, disk(10)] },
  "three-nodes": { minutes: 4, needs: [etcd, disk(2)], comparesBuilds: true },
  scale: { minutes: 6, needs: [redisBenchmark, disk(5)] },
  documents: { minutes: 2, needs: [] },
  archive: { minutes: 17, needs: [seaweed, disk(20)] },
  backlog: { minutes: 25, needs: [disk(22)] },
  "task-groups": { minutes: 2, needs: [disk(1)] },
  "queue-health": { minutes: 1, needs: [disk(1)], comparesBuilds: true },
  "item-memory": { minutes: 5, needs: [], page: "docs/operations/memory.md", isUntimed: true },
  "bundle-size": { minutes: 1, needs: [], isUntimed: true },
} satisfies Record<string, Benchmark>;

export type BenchmarkName = keyof typeof table;
export const benchmarks: Readonly<Record<BenchmarkName, Benchmark>> = table;

export function pageOf(name: BenchmarkName): string {
  return benchmarks[name].page ?? "bench/README.md";
}
