/** Thirty days of a steady load on a node whose archive keeps the default week. */
import { must } from "../../src/base/assert.ts";
import { silentLogger } from "../../src/base/logger.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import { type Timer, delay } from "../../src/base/time/clock.ts";
import type { ArchiveTuning } from "../../src/node/archive/archive-options.ts";
import { compress } from "../../src/node/archive/compression.ts";
import { Node } from "../../src/node/node.ts";
import { pick } from "../draws.ts";
import { SimulatedClock } from "../simulated-clock.ts";
import { SimulatedFileSystem } from "../simulated-file-system.ts";
import { SimulatedNetwork } from "../simulated-network.ts";
import { SimulatedStore } from "../simulated-store.ts";
import { directory } from "./archive-world.ts";
import type { Contents } from "./history.ts";
import { rowSubjects, subjects } from "./subjects.ts";

export const dayMs = 86_400_000;

export interface MonthShape {
  readonly writesPerDay: number;
  readonly segmentBytes: number;
  readonly tuning: Partial<ArchiveTuning>;
}

export interface Day {
  readonly endMs: number;
  /** What the clients had written by then. */
  readonly contents: Contents;
  /** The greatest of the hourly samples. */
  readonly peaks: Record<"diskBytes" | "bucketBytes" | "objectsCount", number>;
}

/** Runs a node's checks of every second about once for each write, to save CPU time. */
class SparseClock extends SimulatedClock {
  checkEveryMs = 0;

  afterOrLater(delayMs: number, task: () => void, latestMs: number): Timer {
    return this.after(Math.max(delayMs, Math.min(latestMs, this.checkEveryMs)), task);
  }
}

/** Yields at the end of each day. The store keeps its objects in `objects`. */
export async function* playMonth(
  { writesPerDay, segmentBytes, tuning }: MonthShape,
  objects: Map<string, Buffer>,
): AsyncGenerator<Day> {
  const clock = new SparseClock();
  const random = new SeededRandom(1);
  const files = new SimulatedFileSystem({ clock });
  const network = new SimulatedNetwork({ clock, random });
  const archive = {
    store: new SimulatedStore(clock, { objects }),
    tuning: { ...tuning, compress },
  };
  const node = await clock.drive(
    Node.open(
      { clock, random, files, network, logger: silentLogger },
      { dataDirectory: directory, partitions: 3, walSegmentBytes: segmentBytes, archive },
    ),
  );
  const contents = new Map<string, number[]>(subjects.map(({ name }) => [name, []]));
  const pauseMs = dayMs / writesPerDay;
  let id = 0;
  clock.checkEveryMs = pauseMs;
  const writeForAnHour = async (): Promise<void> => {
    for (let left = writesPerDay / 24; left > 0; left--) {
      // The history of a document is live data, so each is written only once.
      const subject = subjects[id++] ?? pick(random, rowSubjects);
      const ids = must(contents.get(subject.name));
      await delay(clock, pauseMs);
      await subject.write(node, ids, id);
      contents.set(subject.name, subject.next(ids, id));
    }
  };
  for (let day = 0; day < 30; day++) {
    const peaks = { diskBytes: 0, bucketBytes: 0, objectsCount: 0 };
    for (let hour = 0; hour < 24; hour++) {
      await clock.drive(writeForAnHour(), { maxMs: dayMs });
      const diskBytes = files.capacityBytes - files.freeBytesSync(directory);
      const bucketBytes = [...objects.values()].reduce((sum, { length }) => sum + length, 0);
      peaks.diskBytes = Math.max(peaks.diskBytes, diskBytes);
      peaks.bucketBytes = Math.max(peaks.bucketBytes, bucketBytes);
      peaks.objectsCount = Math.max(peaks.objectsCount, objects.size);
    }
    yield { endMs: clock.wallMs(), contents: new Map(contents), peaks };
  }
}
