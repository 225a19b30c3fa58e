/** Reads the names of calls that a user gives for a retry's `only`. */

/** Returns the JSON array for the node. Each word is one name, or an array as refusals print it. */
export function callNamesJson(words: readonly string[]): string {
  return JSON.stringify(words.flatMap(namesIn));
}

function namesIn(word: string): unknown[] {
  try {
    const value: unknown = JSON.parse(word);
    return Array.isArray(value) ? value : [word];
  } catch {
    return [word];
  }
}
