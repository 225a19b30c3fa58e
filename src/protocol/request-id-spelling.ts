/** A request id may be quoted, and a UUID may have either case. It is still the same id. */

/** The canonical spelling of an id. */
export function canonicalRequestId(id: string): string {
  const bare = /^"(.+)"$/.exec(id)?.[1]?.replaceAll(/\\(["\\])/g, "$1") ?? id;
  return isUuid(bare) ? bare.toLowerCase() : bare;
}

/** The length of `=CHECKSUM `, which may precede the id of a write to the log. */
export const checksumPrefixBytes = 10;

/** Makes the node compare the repeats of a write by this unsigned 32-bit number. */
export function withChecksum(id: string, checksum: number): string {
  return `=${checksum.toString(16).padStart(8, "0")} ${id}`;
}

export function withoutChecksum(id: string): string {
  return id.replace(/^=[\da-f]{8} /, "");
}

/** The id that all attempts of a write share: the program's own, or else the library's. */
export function withoutOrder(id: string): string {
  const [library = id, , given] = withoutChecksum(id).split(" ");
  return given ?? library;
}

/** The usual spellings of an id. Version 0.3.0 treated each as a separate id. */
export function spellingsOf(id: string): readonly string[] {
  const plain = canonicalRequestId(id);
  const bare = isUuid(plain) ? [plain, plain.toUpperCase()] : [plain];
  return [...bare, ...bare.map((each) => `"${each}"`)];
}

function isUuid(id: string): boolean {
  return /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/i.test(id);
}
