/**
 * Feature levels let nodes of different versions share a log. A node writes only what the cluster's
 * level allows, so every version that supports the level can read it. See
 * docs/operations/upgrading.md.
 */

/** The level of version 0.4.0, and the default for data and messages that state no level. */
export const firstLevel = 1;

/** The highest level that this version supports. */
export const maxLevel = 6;

/** The level of the previous release. No node serves below it. */
export const minLevel = 5;

/** The previous release: the oldest version whose nodes and libraries work with this one. */
export const minVersion = "0.8.0";

export type Level = 1 | 2 | 3 | 4 | 5 | typeof maxLevel;

/**
 * The level that added each feature. A released level never changes. A verb, an operation or a
 * policy of a queue states its level in its own row, and appears here only if other code depends on it.
 */
export const featureLevels = {
  /** A dead task or session always has a last error. */
  causeOfDeath: 2,
  /** Clients create kinds of sessions. */
  createdKinds: 2,
  inbox: 2,
  /** Removing a member, or replacing it under its name. */
  memberRemoval: 2,
  /** Work that an orderly close or stop gives back costs no attempt. */
  orderlyRelease: 2,
  /** A pop distinguishes the tasks that start at once from those that are fetched ahead. */
  prefetch: 2,
  scheduleGroups: 2,
  /** `session.turn`, which also releases a session, retries it or makes it dead. */
  sessionTurns: 2,
  signalKindCheck: 2,
  signalTimes: 2,
  spreadPlacement: 2,
  workflows: 2,

  /** Depends on the versions at both ends of a link, not on the cluster's level. */
  abbreviatedHeartbeats: 3,
  /** A finished run keeps the count of the signals that it did not read. */
  droppedSignals: 3,
  /** Only an unseen cancel keeps a run from ending, not any unseen signal. */
  endDespiteSignals: 3,
  errorStacks: 3,
  /** A host hints no sessions that it cannot hand out. */
  exactHints: 3,
  /** The declaration of a node's death has no effect if it is committed late. */
  expiringDeaths: 3,
  goingBack: 3,
  /** A failed child expires if its parent has handled the error. */
  handledChildren: 3,
  keepValues: 3,
  /** A workflow's row has the number of the operation with which a worker last started. */
  lastWorkerStart: 3,
  /** `workflow.fail`: a worker fails a run that it no longer holds. */
  lateFailure: 3,
  /** A cancel ends a run that no worker has taken, and wakes one that is being blocked. */
  promptCancel: 3,
  reclaim: 3,
  /** Depends on the version of the relaying node, not on the callee's or the cluster's level. */
  relay: 3,
  /** A retry that cannot help is refused, unless it is forced. */
  retryCheck: 3,
  reviveCursor: 3,
  runEvents: 3,
  runGroups: 3,
  /** Runs are delivered by version, and resumed runs before new ones. */
  runLanes: 3,
  runningSteps: 3,
  runTasks: 3,
  scopes: 3,
  signalWithStart: 3,
  taskKeys: 3,
  taskSearch: 3,
  /** The delay and the timeout of a run. */
  timedRuns: 3,
  /** `queue.alter` reports whether it has changed anything. */
  unchangedAlter: 3,
  valuesOnDisk: 3,
  /** A signal does not reset a run's count of failed deliveries. */
  wakeKeepsRepeats: 3,
  /** Workers have names. A node reports its workers whatever the cluster's level is. */
  workerLists: 3,
  workflowDeletion: 3,

  /** Older versions refuse a directory by its `node.json`, so its owner writes no `owner.json`. */
  claimsOnly: 4,
  /** Bundles also hold tasks with an expiry or a trace context. */
  wideBundles: 4,
  /** The machines know how full the replicas are, and limit their own growth. */
  pressure: 4,
  /** Failures share their texts. */
  sharedFailures: 4,
  /** The events of a purge or of a mass expiry share rows. */
  eventBundles: 4,
  maxEvents: 4,
  purgeDone: 4,
  /** A pop that prefetches only tasks that would survive two losses, within a size limit. */
  cautiousPrefetch: 4,
  /** A purge also drops the tasks that return unstarted. A delivered task states its expiry. */
  recalls: 4,
  /** A lease keeps its start and the name of its worker. */
  leaseOrigins: 4,
  /** A lease that outlasts its owner. */
  detachedWorkers: 4,
  /** A task has a name and metadata, and its own limit of deliveries, back-off and keep rules. */
  taskProfiles: 4,
  /** `state` in a cancel or move, `keepDelayed`, `keepDeliveries`, and a count by priority. */
  taskSelection: 4,
  /** A dedup id has its own time, or lasts until its task ends. */
  dedupRules: 4,
  /** Keys and dedup ids of more than 128 bytes. */
  longKeys: 4,
  /** A queue can gain priorities, and a create accepts an existing queue that has more. */
  gainedPriorities: 4,
  /** A push or move is refused if the task would expire before it is due. */
  earlyExpiryCheck: 4,
  /** A request id stores the results of all pushes of a group, however many are duplicates. */
  pushEach: 4,
  /** `prefix` in a list of runs. Depends on the versions of the nodes, not on the cluster's level. */
  runSearch: 4,
  scheduleIntervals: 4,
  /** A schedule knows the work of its last firing, and can skip due times until that has ended. */
  scheduleOverlap: 4,
  /** The options `immediately` and `restart`. */
  scheduleStarts: 4,
  scheduleFixedTimes: 4,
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
  /** One acknowledgement with a result for each of its tasks. */
  resultBatches: 4,
  /** One request for several pushes, each with its own outcome. */
  pushBatches: 4,
  /** Rules 3 of histories, and the delivery of such runs only to workers that know them. */
  runRules3: 4,
  /** A run with rules 3 has a larger reserve, and a restart carries up to `maxBytes`. */
  largeHistories: 4,
  /** `workflow.ask`, and the replies in a turn. */
  questions: 4,
  keepFailed: 4,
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

  /** A request id can name the earlier writes that must be applied first. */
  writeOrder: 5,
  /** The repeat after a first loss runs beside other work, and its own loss is forgiven. */
  forgivenLoss: 5,
  /** A purge also drops the tasks that return because their holder is gone. */
  purgedLosses: 5,
  /** A batch of pushes has a group for each of them. */
  batchedGroups: 5,
  /** A task's `keepDone.for` or `keepDead.for` removes that task, and no other. */
  ownKeepTimes: 5,
  /** The option `aligned` of a schedule. */
  alignedIntervals: 5,
  /** A run's pushes and groups share their writes. Older workers look for only one such push. */
  batchedCalls: 5,
  /** A run that `onExhausted: "fail"` has failed keeps the turn of its group. */
  exhaustedTurns: 5,
  /** A failed child cannot be retried alone while its parent has gone back past its start. */
  replaceableChildren: 5,
  /** `queue.update`. */
  taskUpdates: 5,
  /** `queue.retry`. */
  retryAll: 5,
  /** Searches by health, and the running tasks. Depends on the versions of the nodes. */
  queueHealth: 5,
  /** `offset` and `hasPriority` of a peek. Depends on the versions of the nodes. */
  taskOffsets: 5,
  /** The dry run of a cancel. Depends on the versions of the nodes. */
  cancelDryRun: 5,
  /** An event stream marks its last item. Depends on the node's version, not on the cluster's level. */
  stoppedEvent: 5,
} as const satisfies Record<string, Level>;

export type Feature = keyof typeof featureLevels;

/** Whether a level includes the feature. Version 0.4.0 states no level. */
export function supports(level: number | undefined, feature: Feature): boolean {
  return (level ?? firstLevel) >= featureLevels[feature];
}

/** Whether a level is at least `needed`. Either one is the first level if it is not stated. */
export function reaches(level: number | undefined, needed: number | undefined): boolean {
  return (level ?? firstLevel) >= (needed ?? firstLevel);
}

/** The lowest level that has all the features in use, or `undefined` if none is in use. */
export function levelOfFeatures(...features: readonly (Feature | false)[]): number | undefined {
  let level: number | undefined;
  for (const feature of features)
    if (feature !== false && !supports(level, feature)) level = featureLevels[feature];
  return level;
}

/** The software that a node runs. */
export interface Build {
  /** Empty for a database embedded in a program. */
  readonly version: string;
  readonly maxLevel: number;
}

/** The only release that supports clusters but predates feature levels. */
export const firstLevelVersion = "0.4.0";

/** Supplies defaults for the fields that version 0.4.0 does not send. */
export function buildOf(facts: Partial<Build>): Build {
  return { version: facts.version ?? firstLevelVersion, maxLevel: facts.maxLevel ?? firstLevel };
}
