/** The parts of `truba status` that show a spread cluster. */
import { sizeText } from "../../../base/size.ts";
import type { PlacedPartition, PlacementStatus } from "../../../protocol/cluster-status.ts";
import { counted, numberColumns } from "../../output.ts";

/** Further moves are shown only with `--json`. */
const movesShownMaxCount = 10;

export const shareColumns = numberColumns("replicas", "leaders", "memory");

/** The cells of {@link shareColumns} for the member with this id. */
export function shareCells({ nodes }: PlacementStatus, id: number | undefined): string[] {
  const share = nodes.find((node) => node.id === id);
  if (share === undefined) return shareColumns.map(() => "-");
  return [String(share.replicas), String(share.leaders), sizeText(share.bytes)];
}

export function placementText({ mode, partitions }: PlacementStatus): string {
  const healthyCount = partitions.filter(({ state }) => state === "healthy").length;
  return `${mode}, ${healthyCount} of ${counted(partitions.length, "partition")} healthy`;
}

export function movePairs({ partitions }: PlacementStatus): [string, string][] {
  const moving = partitions.filter(({ replicas }) => replicas.some(({ move }) => move));
  const texts = moving.slice(0, movesShownMaxCount).map(moveText);
  if (moving.length > texts.length)
    texts.push(counted(moving.length - texts.length, "more partition"));
  return texts.map((text) => ["Moving", text]);
}

function moveText({ partition, replicas }: PlacedPartition): string {
  const sources = replicas.filter(({ move }) => move === "draining").map(({ name }) => name);
  const targets = replicas
    .filter(({ move }) => move === "arriving")
    .map(({ name, percent = 0 }) => `${name} (${percent} %)`);
  const from = sources.length === 0 ? "" : ` from ${sources.join(", ")}`;
  const to = targets.length === 0 ? "" : ` to ${targets.join(", ")}`;
  return `partition ${partition}${from}${to}`;
}
