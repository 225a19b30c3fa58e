/**
 * Trims the oldest history and order files, if a retention time is configured.
 *
 * A transaction is trimmed only if it is in the base, final, and held by every member. Nothing is
 * trimmed once a plain peer has been seen, because plain peers need all history. After a trim, the
 * document cannot be rebuilt from history, and a new peer receives the base.
 */
import { TrubaError } from "../../base/errors.ts";
import type { Replica } from "../order/replica.ts";
import { countIn } from "../vector-clock.ts";
import type { CheckpointContent, DocumentStore, TrimmedHistory } from "./document-store.ts";
import type { RecordSegment } from "./record-files.ts";

const dayMs = 86_400_000;
/** The number of files per retention period. More files mean less surplus history. */
const filesPerPeriod = 8;

/** Adds file rotation and trimming to a checkpoint. Without `days`, history is kept forever. */
export async function withRetention(
  content: CheckpointContent,
  document: { readonly store: DocumentStore; readonly replica: Replica },
  { days, nowMs }: { days: number | undefined; nowMs: number },
): Promise<CheckpointContent> {
  if (days === undefined || content.orderAnew) return content;
  const { store } = document;
  const keptMs = days * dayMs;
  const isFull = ({ firstMs }: RecordSegment): boolean => nowMs - firstMs > keptMs / filesPerPeriod;
  const last = store.history.segments.at(-1);
  const inNewFiles = last !== undefined && isFull(last);
  const old = await store.oldHistory(nowMs - keptMs).catch(nothingIfDamaged);
  const giveUp = old !== undefined && mayTrim(old, content, document.replica) ? old : undefined;
  return { ...content, inNewFiles, giveUp };
}

/** Damaged files prevent trimming, but not the checkpoint. */
function nothingIfDamaged(error: unknown): undefined {
  if (!(error instanceof TrubaError) || error.code !== "DOCUMENTDAMAGED") throw error;
}

function mayTrim(
  { history, lastPlace, ids }: TrimmedHistory,
  { head }: CheckpointContent,
  replica: Replica,
): boolean {
  if (head.restoreFrom < history || lastPlace > replica.final) return false;
  if (replica.members().some(({ kind }) => kind === "plain")) return false;
  const everywhere = replica.receivedEverywhere();
  return [...ids].every(
    ([source, id]) =>
      countIn(everywhere, source) >= Math.min(id, replica.cutOf(source) ?? Infinity),
  );
}
