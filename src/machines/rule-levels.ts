/**
 * Every rule that stays only so that stored data opens as it was written. No node serves below
 * `minLevel`, but a log may begin at any level: a checkpoint is followed by the entries of its time,
 * and a replica may lag behind the others. A replay by today's rules would give other rows, without
 * an error. So the state machines keep each former rule, and ask {@link supports} which one applies.
 *
 * These readers of old logs, rows and histories need no level, and stay for the same reason:
 *
 *     partition/batch.ts, apply.ts          batches of formats 1 and 2, which have no writer
 *     machines/once/released-outcomes.ts    request ids in batches of format 1, with their tags
 *                                           (`newTag` in node/requests/requests.ts)
 *     machines/sessions/kind-rows.ts        the operation `sessionKinds`
 *     machines/sessions/lanes.ts            takes of workers that did not know rules 3
 *     machines/workflows/released-retry/    retries with `only`, `force` and the former `from`
 *     machines/workflows/retry/             calls without a recorded cause
 *     machines/error-wording.ts             refusals that request ids have stored as text
 *     machines/queues/rows/, *-rows.ts      rows without their later, optional parts
 *     partition/manifest-state.ts           manifests without counts
 *     log/raft/log-token.ts                 tokens with witnesses, as in raft/membership-change.ts
 *     values/files/catalog-choice.ts        catalogs without a generation
 *     documents/document.ts                 checkpoints without a frontier
 *     node/backup/backup-reader.ts          backups of format 1
 *     node/identity/identity.ts             `node.json` of format 1
 *     node/database/inbox-row.ts            the verbs of stored inbox rows
 *     postgres/migration.ts                 schemas that lack later objects
 *     protocol/workflow-history.ts          notes, which are stored as `failed` events
 *     protocol/workflow-names.ts            each form of the kind that a worker has taken
 *     client/documents/retried-change.ts    ids of changes without a checksum
 *     client/error-traits.ts                errors that were recorded with only a name
 *     client/workflows/runner/              histories with rules 1 and 2. replay/replay.ts chooses
 *                                           the rules, and the other files ask for `replay.rules`
 *     client/…/runner/released-retry/       runs that a version up to 0.8.0 has retried
 *
 * test/stored/ has the data of each release, and test/stored-operations.test.ts replays every
 * operation at every level.
 */

/** The level from which each rule applies. A released level never changes. */
const ruleLevels = {
  /** A dead task or session always has a last error. */
  causeOfDeath: 2,
  signalTimes: 2,

  /** A finished run keeps the count of the signals that it did not read. */
  droppedSignals: 3,
  /** Only an unseen cancel keeps a run from ending, not any unseen signal. */
  endDespiteSignals: 3,
  /** A workflow's row has the number of the operation with which a worker last started. */
  lastWorkerStart: 3,
  /** A cancel ends a run that no worker has taken, and wakes one that is being blocked. */
  promptCancel: 3,
  reclaim: 3,
  /** A retry that cannot help is refused, unless it is forced. */
  retryCheck: 3,
  reviveCursor: 3,
  /** Runs are delivered by version, and resumed runs before new ones. */
  runLanes: 3,
  runTasks: 3,
  /** `queue.alter` reports whether it has changed anything. */
  unchangedAlter: 3,
  /** A signal does not reset a run's count of failed deliveries. */
  wakeKeepsRepeats: 3,

  /** Bundles also hold tasks with an expiry or a trace context. */
  wideBundles: 4,
  /** Failures share their texts. */
  sharedFailures: 4,
  /** The events of a purge or of a mass expiry share rows. */
  eventBundles: 4,
  /** A purge also drops the tasks that return unstarted. A delivered task states its expiry. */
  recalls: 4,
  /** A lease keeps its start and the name of its worker. */
  leaseOrigins: 4,
  /** A queue can gain priorities, and a create accepts an existing queue that has more. */
  gainedPriorities: 4,
  /** A push or move is refused if the task would expire before it is due. */
  earlyExpiryCheck: 4,
  /** A request id stores the results of all pushes of a group, however many are duplicates. */
  pushEach: 4,
  /** A schedule knows the work of its last firing, and can skip due times until that has ended. */
  scheduleOverlap: 4,
  /** Sessions count their losses, and work that waits to run alone is delivered provisionally. */
  isolation: 4,
  /** Deleting a queue also removes its events, kept tasks, dedup ids and rate windows. */
  wholeQueueDeletion: 4,
  /** Tasks count their losses: `maxLosses`, and the flags `last` and `alone` of a delivery. */
  taskLosses: 4,
  /** A dead task has the time of its death: `keepDead` and `onDead`. */
  taskDeaths: 4,
  /** A stop awaits the handler of a run's task. The reply has its error, and says if it has acted. */
  taskStops: 4,
  /** Rules 3 of histories, and the delivery of such runs only to workers that know them. */
  runRules3: 4,
  /** A run with rules 3 has a larger reserve, and a restart carries up to `maxBytes`. */
  largeHistories: 4,
  /** A run has a checksum of its history, and a worker can take it with only its last records. */
  historyTails: 4,
  /** A retry keeps the calls that it need not repeat: `only`, dry runs, and unreceived failures. */
  exactRetry: 4,
  /** `ctx.map`: its compact records, and the note with the attempts that have no record. */
  maps: 4,
  /** A cancel keeps the run's deadline, and its grace limits all steps, also as a second cancel. */
  boundedCancel: 4,
  /** A signal with a start that follows a cancel starts the next run. */
  signalAfterCancel: 4,
  /** Finished runs move to disk, their histories give way to new data, and an end keeps its events. */
  keptHistories: 4,
  /** A run never reuses the event numbers of a removed run with its id. */
  outputBases: 4,

  /** The repeat after a first loss runs beside other work, and its own loss is forgiven. */
  forgivenLoss: 5,
  /** A purge also drops the tasks that return because their holder is gone. */
  purgedLosses: 5,
  /** A task's `keepDone.for` or `keepDead.for` removes that task, and no other. */
  ownKeepTimes: 5,
  /** A run that `onExhausted: "fail"` has failed keeps the turn of its group. */
  exhaustedTurns: 5,
  /** A failed child cannot be retried alone while its parent has gone back past its start. */
  replaceableChildren: 5,

  /** If a run has no space for the result of a task, it still learns that the task is done. */
  oversizedSuccess: 6,
  /** A program's request id belongs to the target of its operation, not to the partition. */
  requestTargets: 6,
  /** With fewer than four partitions, each has a larger part of the limits that they share. */
  sharedLimits: 6,
  /** A delivered session has the settings that its worker must obey, whoever has declared them. */
  deliveredSettings: 6,
  /** A counted nack without a delay gets the default back-off. */
  defaultBackoff: 6,
  /** A replacing push also removes the dead tasks of its key. */
  replacedDeaths: 6,
  /** A lost delivery can be resumed until the next one begins, and an expiry doubles the lease. */
  lateResults: 6,
  /** An orderly stop does not repeat work that has only one attempt. */
  singleAttempts: 6,
  /** A partition has a salt for the idempotency keys of its tasks, and a run's task keeps its key. */
  taskUids: 6,
  /**
   * A retry is not refused as futile, but a child's is if its parent may react to its failure. A run
   * notes a delivery that ends without a turn.
   */
  retriesByOrder: 6,
} as const;

export type Rule = keyof typeof ruleLevels;

/** Whether a partition at this level applies its log by the rule. */
export function supports(level: number, rule: Rule): boolean {
  return level >= ruleLevels[rule];
}
