/** The warnings that a healthy program can cause. Quiet logs recognize them by their text. */

export const routineWarnings = {
  foreignFiles: "the data directory contains files that do not belong to Truba; using it anyway",
  uploadDeleted: "deleted the pieces of an interrupted checkpoint upload from the database",
  uploadInterrupted:
    "shutdown interrupted a checkpoint upload; the log keeps its entries until the next checkpoint is stored",
  documentRebuild: "rebuilding a document from its history",
};

/** The message of the error with which a stop interrupts background work. */
export const nodeStoppedText = "the node has stopped";

/** Work that a stop interrupts is routine too: the next start does it again. */
export function isRoutine(fields: { code?: unknown; error?: unknown }, message: string): boolean {
  if (fields.code === "SHUTTINGDOWN" || fields.code === "STOPPED") return true;
  return fields.error === nodeStoppedText || Object.values(routineWarnings).includes(message);
}

/** This warning is routine only while the nodes stop together. */
export function unreachablePeerText(name: string): string {
  return `cannot reach ${name}`;
}

/** Whether a line of a JSON log has the {@link unreachablePeerText}. */
export function logsUnreachablePeer(line: string): boolean {
  return line.includes('"message":"cannot reach ');
}
