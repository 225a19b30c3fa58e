/** The running sum of a partition's live row hashes, independent of the order of changes. */
export class DigestSum {
  value = 0;
  /** The size of all live rows without headers, which is the content of a full checkpoint. */
  liveBytes = 0;

  /**
   * Adds a row to the sums, or subtracts it if `sign` is -1. `hash` is read as unsigned 32 bits.
   */
  tally(hash: number, bytes: number, sign: 1 | -1): void {
    const value = this.value + sign * (hash >>> 0);
    this.value =
      value < 0 ? value + digestModulus : value >= digestModulus ? value - digestModulus : value;
    this.liveBytes += sign * bytes;
  }
}

const digestModulus = 2 ** 48;
