/** Where an archive lies, compared with other archives and with its data directory. */
import { isAbsolute, join, sep } from "node:path";
import { TrubaError } from "../../base/errors.ts";
import { realPath } from "../../base/files/user-path.ts";
import type { ObjectStore } from "../../base/objects/object-store.ts";

/** Equal for all paths of one directory. */
export function placeOf({ name }: ObjectStore): string {
  return isAbsolute(name) ? realPath(name) : name;
}

/** Neither directory may be lost or cleaned up with the other. Throws TrubaError BADCONFIG. */
export function mustLieApart(store: ObjectStore, directory: string): void {
  const [archive, data] = [join(placeOf(store), sep), join(realPath(directory), sep)];
  if (!archive.startsWith(data) && !data.startsWith(archive)) return;
  const relation = archive === data ? "is" : archive.startsWith(data) ? "lies inside" : "contains";
  const text = `the archive ${store.name} ${relation} the data directory ${directory}; give it a directory of its own, preferably on another disk`;
  throw new TrubaError("BADCONFIG", text);
}
