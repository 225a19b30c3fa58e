/** Spelling suggestions for options, fields and commands, shared by all interfaces. */

/** Returns `; did you mean x?` if one of the known words is similar, or else "". */
export function suggestion(given: string, known: readonly string[]): string {
  const wanted = kebabCase(given);
  if (wanted.length > 64) return "";
  // One edit turns any word of two letters into another: `to` is no misspelling of `tx`.
  if (wanted.length <= 2)
    known = known.filter((word) => word.length > 2 || kebabCase(word) === wanted);
  let best: string | undefined;
  // Short words allow one edit only, or SET would suggest DEL.
  let bestDistance = wanted.length <= 3 ? 2 : Math.max(2, Math.floor(wanted.length / 3)) + 1;
  for (const word of known) {
    const candidate = kebabCase(word);
    const isBeginning = wanted.length >= 3 && candidate.startsWith(wanted);
    const isLonger = wanted.startsWith(`${candidate}-`) || isBeginning;
    const distance = isLonger ? 1 : editDistance(wanted, candidate);
    if (distance >= bestDistance) continue;
    best = word;
    bestDistance = distance;
  }
  return best === undefined ? "" : `; did you mean ${best}?`;
}

/** Normalizes `delayMs`, `DELAY_MS` and `delay-ms` to `delay-ms`. */
function kebabCase(name: string): string {
  return name
    .replace(/([a-z\d])(?=[A-Z])/g, "$1-")
    .toLowerCase()
    .replaceAll("_", "-");
}

/** Counts insertions, deletions, substitutions and adjacent swaps (optimal string alignment). */
function editDistance(a: string, b: string): number {
  let beforeLast: number[] = [];
  let last = Array.from({ length: b.length + 1 }, (_, j) => j);
  for (let i = 1; i <= a.length; i++) {
    const row = [i];
    for (let j = 1; j <= b.length; j++) {
      const changed = (last[j - 1] ?? 0) + (a[i - 1] === b[j - 1] ? 0 : 1);
      let distance = Math.min(changed, (last[j] ?? 0) + 1, (row[j - 1] ?? 0) + 1);
      if (i > 1 && j > 1 && a[i - 1] === b[j - 2] && a[i - 2] === b[j - 1]) {
        distance = Math.min(distance, (beforeLast[j - 2] ?? 0) + 1);
      }
      row.push(distance);
    }
    beforeLast = last;
    last = row;
  }
  return last[b.length] ?? 0;
}
