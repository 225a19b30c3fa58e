/**
 * Giving up old history, where the configuration asks for it: whole files of history and order from the beginning on, older than so many days.
 *
 * Nothing goes that anybody may still need: it is in the base, final, and by their own words all members have it; and no plain peer was ever seen in the document, because those want all history each
 * time. After that the document cannot be folded anew, and a peer that begins gets the base.
 */
import { TrubaError } from "../../base/errors.ts";
import type { Replica } from "../order/replica.ts";
import { countIn } from "../vector-clock.ts";
import type { CheckpointContent, DocumentStore, GivenUp } from "./document-store.ts";
import type { RecordSegment } from "./record-files.ts";

const dayMs = 86_400_000;
/** A file takes records for this part of the time that history is kept, so that not much more is kept than is asked for. */
const filesInTime = 8;

/** The same checkpoint, with new files where the old ones are full of days, and with what goes. `days`: how long history is kept; `undefined`: for ever. */
export async function withRetention(
  content: CheckpointContent,
  document: { readonly store: DocumentStore; readonly replica: Replica },
  { days, nowMs }: { days: number | undefined; nowMs: number },
): Promise<CheckpointContent> {
  if (days === undefined || content.orderAnew) return content;
  const { store } = document;
  const keptMs = days * dayMs;
  const isFull = ({ firstMs }: RecordSegment): boolean => nowMs - firstMs > keptMs / filesInTime;
  const last = store.history.segments.at(-1);
  const inNewFiles = last !== undefined && isFull(last);
  const old = await store.oldHistory(nowMs - keptMs).catch(nothingIfDamaged);
  const giveUp = old !== undefined && mayGo(old, content, document.replica) ? old : undefined;
  return { ...content, inNewFiles, giveUp };
}

/** Where files cannot be read it is not known what may go; the checkpoint needs none of them. */
function nothingIfDamaged(error: unknown): undefined {
  if (!(error instanceof TrubaError) || error.code !== "DOCUMENTDAMAGED") throw error;
}

function mayGo(
  { history, lastPlace, ids }: GivenUp,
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
