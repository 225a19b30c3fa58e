/** The version in package.json, which a bundled program cannot read. A test keeps the two equal. */
export const version = "0.9.0";

/** Whether `other` is from an earlier release, whose feature level is lower. "" counts as one. */
export function isEarlierRelease(other: string): boolean {
  return releaseOf(other) < releaseOf(version);
}

function releaseOf(text: string): number {
  const [major = 0, minor = 0] = text.split(".").map(Number);
  return major * 1_000 + minor;
}
