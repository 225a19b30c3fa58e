/** How much an operation can add. A node that is short of disk or memory refuses by this rank. */
import { type Operation, operationCodes as codes } from "./operation.ts";

export const growths = {
  /** Removes data or helps to drain it, and does not grow with a client's payload. */
  none: 0,
  /** Changes settings or members, whose number has a limit. A worker may need it to start. */
  settings: 1,
  /** Has a payload, but finishes work that has begun. */
  finishing: 2,
  data: 3,
} as const;

export type Growth = (typeof growths)[keyof typeof growths];

/** Reads and checks are listed for the sake of groups. */
const addingNothing = [
  codes.due,
  codes.digest,
  codes.disconnected,
  codes.restarted,
  codes.closed,
  codes.stopped,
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
  codes.queueCheck,
  codes.queueCancel,
  codes.sessionTouch,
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

const changingSettings = [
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

const finishingWork = [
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

/** With one of these, a group is the outcome of a task or a step of a session or run. */
const settling: ReadonlySet<number> = new Set([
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
  ...addingNothing.map((code) => [code, growths.none] as const),
  ...changingSettings.map((code) => [code, growths.settings] as const),
  ...finishingWork.map((code) => [code, growths.finishing] as const),
]);

export function growthOf(code: number): Growth {
  return byCode.get(code) ?? growths.data;
}

export function growthOfOperation({ code, growth }: Pick<Operation, "code" | "growth">): Growth {
  return growth ?? growthOf(code);
}

export function growthOfGroup(operations: Iterable<Pick<Operation, "code" | "growth">>): Growth {
  let highest: Growth = growths.none;
  let settles = false;
  for (const operation of operations) {
    if (growthOfOperation(operation) > highest) highest = growthOfOperation(operation);
    settles ||= settling.has(operation.code);
  }
  return settles && highest === growths.data ? growths.finishing : highest;
}
