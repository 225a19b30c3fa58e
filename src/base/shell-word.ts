/** Quotes an argument of a command that a message advises, for a POSIX shell. */
export function shellWord(word: string): string {
  return /^[\w./:=,-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
}
