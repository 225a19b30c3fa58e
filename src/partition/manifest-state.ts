/** The part of a partition's state that is stored in the manifest instead of in tables. */
import { TrubaError } from "../base/errors.ts";
import type { MachineStack } from "../machines/stack.ts";
import { decodeManifest } from "../state/manifest.ts";

/** The integer fields. Manifests of every version have them. */
const counts = [
  "position",
  "number",
  "timestamp",
  "horizon",
  "digest",
  "notedNumber",
  "notedDigest",
] as const;

export interface ManifestState extends Readonly<Record<(typeof counts)[number], number>> {
  /** The term of the entry at `position`. Without a token, the log's term at the checkpoint. */
  readonly term: number;
  /**
   * The log engine's token (configuration and more), in hex. Empty in early versions' manifests.
   */
  readonly token: string;
  /** See `Writers.toString`. Empty in manifests of versions that did not register writers. */
  readonly writers: string;
  /**
   * 1 if installed from a peer, in which case this node's log may end earlier or conflict with it.
   */
  readonly installed: 0 | 1;
  /** The total length of the values that rows refer to. 0 in manifests of earlier versions. */
  readonly valueBytes: number;
}

/** Stored beside the state, so that a backup can be summarized without loading its rows. */
export type ContentCounts = Readonly<Record<"records" | "tasks", number>>;

export function countContents({ records, queues }: MachineStack): ContentCounts {
  const { waiting, delayed, leased, dead } = queues.totals;
  return { records: records.count, tasks: waiting + delayed + leased + dead };
}

/** Returns `undefined` for a manifest of version 0.5.0 or earlier. */
export function readContentCounts(
  state: Readonly<Record<string, unknown>>,
): ContentCounts | undefined {
  const { records, tasks } = state;
  return typeof records === "number" && typeof tasks === "number" ? { records, tasks } : undefined;
}

/** Reads a manifest's state. Throws TrubaError DATADAMAGED when it is malformed. */
export function readManifestState(
  state: Readonly<Record<string, unknown>>,
  partition: number,
): ManifestState {
  const found = new Map<string, unknown>(Object.entries(state));
  const damaged = (field: string, wanted: string): TrubaError =>
    new TrubaError(
      "DATADAMAGED",
      `the manifest of partition ${partition} has ${field} = ${JSON.stringify(found.get(field))}; expected ${wanted}`,
    );
  const count = (field: string): number => {
    const value = found.get(field);
    if (typeof value === "number" && Number.isSafeInteger(value)) return value;
    throw damaged(field, "an integer");
  };
  const token = found.get("token") ?? "";
  if (typeof token !== "string" || !/^([0-9a-f]{2})*$/.test(token)) throw damaged("token", "hex");
  const writers = found.get("writers") ?? "";
  if (typeof writers !== "string") throw damaged("writers", "text");
  const installed = found.get("installed") ?? 0;
  if (installed !== 0 && installed !== 1) throw damaged("installed", "0 or 1");
  const [position, number, timestamp, horizon, digest, notedNumber, notedDigest] = counts.map(
    count,
  ) as [number, number, number, number, number, number, number];
  return {
    position,
    term: count("term"),
    number,
    timestamp,
    horizon,
    digest,
    notedNumber,
    notedDigest,
    token,
    writers,
    installed,
    valueBytes: found.has("valueBytes") ? count("valueBytes") : 0,
  };
}

/** The state in an encoded manifest from `source`. Throws TrubaError DATADAMAGED or DATAVERSION. */
export function stateOfManifest(bytes: Buffer, source: string, partition: number): ManifestState {
  return readManifestState(decodeManifest(bytes, source, partition).state ?? {}, partition);
}
