/** The running sum of a partition's live row hashes, independent of the order of changes. */
export class DigestSum {
  value = 0;
  /** Bytes of all live rows, headers excluded: the content of a full checkpoint. */
  liveBytes = 0;

  /** Counts a row in, or out by `sign` -1. `hash` is taken as 32 bits without sign. */
  tally(hash: number, bytes: number, sign: 1 | -1): void {
    const value = this.value + sign * (hash >>> 0);
    this.value =
      value < 0 ? value + digestModulus : value >= digestModulus ? value - digestModulus : value;
    this.liveBytes += sign * bytes;
  }
}

const digestModulus = 2 ** 48;
