/**
 * The errors for options that differ from a node's identity. `truba serve` adds the flag to omit.
 */

type Option = "clusterName" | "name" | "partitions";
type Values = Readonly<Record<"actual" | "wanted", string | number>>;

export function directoryConflictText(option: Option, { actual, wanted }: Values): string {
  return `${option} is ${actual} in this data directory and cannot be changed to ${wanted}`;
}

export function clusterConflictText(option: Option, { actual, wanted }: Values): string {
  return `${option} is ${actual} in the cluster being joined, but this node is configured with ${wanted}`;
}

export function conflictingOption(text: string): Option | undefined {
  return (["clusterName", "name", "partitions"] as const).find((name) =>
    text.startsWith(`${name} is `),
  );
}
