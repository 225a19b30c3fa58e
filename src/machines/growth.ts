/**
 * Ranks operations by how much data they can add. A node that is low on disk space or memory uses
 * this rank to decide which operations to reject.
 */
import { type Operation, operationCodes as codes } from "./operation.ts";

export const growthRanks = {
  /** Removes data or helps to drain it, and does not grow with a client's payload. */
  none: 0,
  /** Changes settings or members, which are limited in number. A worker may need this to start. */
  settings: 1,
  /** Has a payload, but completes work that is already in progress. */
  finishing: 2,
  data: 3,
} as const;

export type Growth = (typeof growthRanks)[keyof typeof growthRanks];

/** Includes reads and checks, because they can appear inside groups. */
const nonGrowingCodes = [
  codes.due,
  codes.digest,
  codes.disconnected,
  codes.restarted,
  codes.closed,
  codes.stopped,
  codes.reserved,
  codes.forget,
  codes.ended,
  codes.writerLeft,
  codes.inboxForget,
  codes.digestSaid,
  codes.levelSet,
  codes.recordDelete,
  codes.recordGet,
  codes.recordCheck,
  codes.queueDelete,
  codes.queuePause,
  codes.queuePurge,
  codes.queueRevive,
  codes.queuePop,
  codes.queueAck,
  codes.queueNack,
  codes.queueExtend,
  codes.queueReclaim,
  codes.queueCheck,
  codes.queueCancel,
  codes.sessionTouch,
  codes.sessionReclaim,
  codes.sessionDelete,
  codes.sessionStore,
  codes.sessionTake,
  codes.sessionRevive,
  codes.sessionRemove,
  codes.workflowRetry,
  codes.workflowRemove,
  codes.dueByWall,
  codes.schedulePause,
  codes.scheduleDelete,
];

const settingsCodes = [
  codes.rosterSet,
  codes.recordExpire,
  codes.queueCreate,
  codes.queueAlter,
  codes.queueMove,
  codes.sessionKinds,
  codes.sessionNameKinds,
  codes.sessionCloseKind,
  codes.sessionCreateKind,
  codes.workflowDefine,
  codes.workflowCancel,
  codes.scheduleResume,
];

const finishingCodes = [
  codes.queueResult,
  codes.queueProgress,
  codes.sessionAppend,
  codes.sessionReplace,
  codes.sessionSignal,
  codes.sessionSignalOfKind,
  codes.sessionTurn,
  codes.workflowSignal,
  codes.workflowTurn,
  codes.workflowReceipt,
];

/** A group that contains one of these settles a task, or advances a session or run. */
const settlingCodes: ReadonlySet<number> = new Set([
  codes.queueAck,
  codes.queueNack,
  codes.queueResult,
  codes.sessionAppend,
  codes.sessionReplace,
  codes.sessionStore,
  codes.sessionDelete,
  codes.sessionTurn,
  codes.workflowTurn,
  codes.workflowReceipt,
]);

const byCode: ReadonlyMap<number, Growth> = new Map<number, Growth>([
  ...nonGrowingCodes.map((code) => [code, growthRanks.none] as const),
  ...settingsCodes.map((code) => [code, growthRanks.settings] as const),
  ...finishingCodes.map((code) => [code, growthRanks.finishing] as const),
]);

export function growthOf(code: number): Growth {
  return byCode.get(code) ?? growthRanks.data;
}

export function growthOfOperation({ code, growth }: Pick<Operation, "code" | "growth">): Growth {
  return growth ?? growthOf(code);
}

export function growthOfGroup(operations: Iterable<Pick<Operation, "code" | "growth">>): Growth {
  let highest: Growth = growthRanks.none;
  let settles = false;
  for (const operation of operations) {
    if (growthOfOperation(operation) > highest) highest = growthOfOperation(operation);
    settles ||= settlingCodes.has(operation.code);
  }
  return settles && highest === growthRanks.data ? growthRanks.finishing : highest;
}
