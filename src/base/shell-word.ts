/** Quotes text for a command that a message prints, unless a POSIX shell needs no quotes for it. */
export function shellWord(text: string): string {
  return /^[\w@%+=:,./-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
}
