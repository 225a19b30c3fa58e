/** Decodes the keys of maps. Replies repeat a few names, so the recent ones are cached. */

const nameMaxBytes = 32;
const namesCount = 1_024;
/** By a hash of the name. A collision replaces the older one. */
const names = Array.from({ length: namesCount }, () => "");

/** Returns `undefined` unless the bytes are a short ASCII text. */
export function maybeFieldName(bytes: Buffer, start: number, end: number): string | undefined {
  if (end - start > nameMaxBytes) return undefined;
  let hash = 0;
  for (let at = start; at < end; at++) {
    const byte = bytes[at] ?? 0;
    if (byte > 0x7f) return undefined;
    hash = (hash * 31 + byte) & (namesCount - 1);
  }
  const known = names[hash] ?? "";
  let isSame = known.length === end - start;
  for (let at = start; isSame && at < end; at++)
    isSame = known.charCodeAt(at - start) === bytes[at];
  return isSame ? known : (names[hash] = bytes.toString("latin1", start, end));
}
