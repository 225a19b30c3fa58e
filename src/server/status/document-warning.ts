/** The warning about documents in a node's status. */
import type { Documents } from "../../documents/documents.ts";

/** Returns `undefined` if nothing needs an operator. */
export function documentWarning(documents: Documents): string | undefined {
  const { lostPeers, heldBack } = documents.linkAlarms();
  const damaged = documents.stored.filter(({ damage }) => damage !== undefined);
  const warnings: string[] = [];
  if (documents.counters.divergences > 0)
    warnings.push(
      "a document has diverged since this node started, and its log names it",
      see("A document has diverged"),
    );
  if (damaged[0] !== undefined)
    warnings.push(
      `damaged documents: ${damaged.length}`,
      `"truba doc get ${damaged[0].name}" on this node prints the next steps`,
    );
  if (lostPeers.length + heldBack.length > 0)
    warnings.push(...lostPeers, ...heldBack, see("A document peer is lost"));
  return warnings.length === 0 ? undefined : warnings.join("; ");
}

function see(section: string): string {
  return `see "${section}" in docs/operations/runbook.md`;
}
