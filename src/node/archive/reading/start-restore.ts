/** Restores the newest state of an archive into the empty directory of a starting node. */
import type { Environment } from "../../../base/environment.ts";
import { TrubaError } from "../../../base/errors.ts";
import type { ObjectStore } from "../../../base/objects/object-store.ts";

export async function restoreAtStart(
  _: Environment,
  { store }: { readonly store: ObjectStore; readonly directory: string },
): Promise<void> {
  throw new TrubaError("NOTSUPPORTED", `${store.name} cannot be restored at a start yet`);
}
