/** What checkpoints and value files are told while their disk is below its reserve. */
export interface DiskShortage {
  /** Rewriting is worthwhile if it frees this share of the bytes that it writes. */
  readonly deadRatio: number;
  /** It must free this much in addition. */
  readonly deadMinBytes: number;
  /** The size of the largest file that fits after {@link makeSpace}. */
  usableBytes(): number;
  /** Deletes the log's spare segment, if a file of this size fits only without it. */
  makeSpace(bytes: number): void;
}

export type RewriteRule = Pick<DiskShortage, "deadRatio" | "deadMinBytes">;

export function isWorthRewriting(
  { bytes, liveBytes }: { readonly bytes: number; readonly liveBytes: number },
  { deadRatio, deadMinBytes }: RewriteRule,
): boolean {
  return bytes - liveBytes > liveBytes * deadRatio + deadMinBytes;
}
