/**
 * All limits (P8). Each name ends in its unit. `docs/reference/limits.md` is generated from here.
 * It omits the sections marked "(internal)", which hold what users can neither set nor run into.
 * A limit that is marked "shared" is divided among the partitions by `partition-share.ts`.
 */
export const limits = {
  // Requests
  /** Maximum size of a record's value, and of a task's payload or result. */
  valueMaxBytes: 1_048_576,
  /** Maximum length of a record's key. */
  recordKeyMaxBytes: 512,
  /** Maximum length of the `{tag}` in a session id or before a UUID key, without the braces. */
  tagMaxBytes: 64,
  /** Maximum length of a request id. */
  requestIdMaxBytes: 64,
  /**
   * Maximum earlier writes that a request id can name to keep their order. An atomic group that
   * depends on more waits for them.
   */
  earlierWritesMaxCount: 8,
  /** Maximum time to live of a record: 100 years. */
  expiryMaxSeconds: 3_155_760_000,
  /** Maximum operations in one atomic group. */
  groupMaxOperations: 1_024,
  /** Maximum COUNT for SCAN. */
  scanMaxCount: 10_000,
  /** Maximum keys in a reply to KEYS. */
  keysMaxCount: 100_000,

  // Queues
  /** Maximum length of a queue name. */
  queueNameMaxBytes: 255,
  /** Maximum queues. [Shared](#shared-limits). */
  queuesMaxCount: 262_144,
  /** Highest size limit, in tasks, that can be set on a queue. */
  queueSizeMaxCount: 2_147_483_647,
  /** Maximum number of distinct priorities in a queue of type `range`. */
  priorityRangeMaxCount: 65_536,
  /** Minimum lease duration. */
  leaseMinMs: 100,
  /** Maximum lease duration: twelve hours. */
  leaseMaxMs: 43_200_000,
  /** Each expiry doubles the next lease or silence timeout of the same work, up to an hour. */
  leaseDoubledMaxMs: 3_600_000,
  /** A holder that was late gets new work this long after its next request, so its results go first. */
  lateResultWaitMs: 100,
  /** Default lease duration of a queue. */
  leaseDefaultMs: 30_000,
  /** Default number of deliveries after which a task becomes dead. */
  deliveriesDefaultCount: 20,
  /** Highest delivery limit that can be set on a queue. */
  deliveriesMaxCount: 1_000_000,
  /**
   * A task or session that loses its worker this many times in a row
   * [runs alone](attempts.md#work-that-crashes-its-process).
   */
  taskLossesBeforeIsolationCount: 3,
  /** A task's `onDead` hook is not retried after it has thrown this many times. */
  onDeadFailuresMaxCount: 5,
  /** Maximum starts of a task's `onDead` hook, in case it crashes its worker. */
  onDeadStartsMaxCount: 10,
  /**
   * An `onDead` hook that loses its worker this many times
   * [runs alone](attempts.md#work-that-crashes-its-process).
   */
  onDeadLossesBeforeIsolationCount: 2,
  /** Delay before the first retry of an `onDead` hook. Each further delay is four times as long. */
  onDeadBackoffMs: 1_000,
  /** How long `keepDead` waits for a task's `onDead` hook before it removes the task: one day. */
  onDeadWaitMaxMs: 86_400_000,
  /** Maximum delay of a task or a session: ten years. */
  delayMaxMs: 315_576_000_000,
  /**
   * Default `backoff.max`. If `backoff.first` is longer than this, the default is 16 times `first`.
   */
  backoffDefaultMaxMs: 300_000,
  /** Default `backoff.first`: the delay before the first retry. */
  backoffDefaultFirstMs: 1_000,
  /** Maximum length of a deduplication id. */
  dedupIdMaxBytes: 1_024,
  /** Maximum length of a task's key. */
  taskKeyMaxBytes: 1_024,
  /** A task's key or deduplication id of up to this length is stored in the short form. */
  shortKeyMaxBytes: 128,
  /** Maximum length of a task's name. */
  taskNameMaxBytes: 128,
  /** Maximum length of a task's metadata. */
  taskMetadataMaxBytes: 2_048,
  /** Maximum length of the text that a search of tasks looks for. */
  taskMatchMaxBytes: 200,
  /** Default number of tasks that a peek returns. */
  peekDefaultCount: 10,
  /** Default time for which a queue remembers a deduplication id. */
  dedupDefaultMs: 300_000,
  /** Maximum time for which a queue remembers a deduplication id: one week. */
  dedupMaxMs: 604_800_000,
  /** Maximum tasks in one bulk push. */
  pushMaxCount: 5_000,
  /** Maximum total payload size of one bulk push. */
  pushMaxBytes: 4_194_304,
  /** Default number of tasks in a batch of `workBatches`. */
  taskBatchDefaultCount: 100,
  /** Default time that `workBatches` waits for a batch to fill. */
  taskBatchWaitDefaultMs: 100,
  /** A client forgets its unused queues once it knows this many, plus twice the number in use. */
  unusedQueuesKeptCount: 64,
  /** Maximum single pushes that the library combines into one request. */
  pushBatchMaxCount: 256,
  /** Maximum total payload size of the pushes that the library combines into one request. */
  pushBatchMaxBytes: 32_768,
  /** A push with a larger payload is not combined with other pushes. */
  batchedPushMaxBytes: 16_384,
  /** Maximum tasks in one part of a `pushEach`. Each part is stored atomically. */
  pushPartMaxCount: 1_000,
  /** Maximum size of the payloads and metadata in one part of a `pushEach`. */
  pushPartMaxBytes: 1_048_576,
  /** Maximum input of `truba queue pusheach`, which checks the whole input in memory. */
  pushFileMaxBytes: 268_435_456,
  /** Maximum length of a task group name. */
  taskGroupMaxBytes: 128,
  /** Maximum non-empty task groups per queue. Beyond it, a push with a group gets QUEUEFULL. */
  taskGroupsMaxCount: 2_000_000,
  /** The console lists this many of a queue's largest task groups. */
  listedGroupsMaxCount: 20,
  /** Maximum size of a task's progress value. */
  progressMaxBytes: 1_024,
  /** Number of most recent failures that are kept with a task. */
  failuresKeptCount: 10,
  /** `failuresMaxBytes` applies once there are more failed tasks than this. [Shared](#shared-limits). */
  failuresWholeMaxItems: 4_096,
  /**
   * Space for one task's [failures](attempts.md#what-a-failure-records), not counting text that
   * they share with others. Beyond it, earlier failures are shortened.
   */
  failuresMaxBytes: 280,
  /**
   * Similar failures share one stored text. A nearly full node adds no text once it has this many.
   * [Shared](#shared-limits).
   */
  failureSamplesMaxCount: 256,
  /**
   * Maximum credit of a queue or session kind in a nearly full partition. Each success earns 1, and
   * recording a failure spends credit. Without credit, its
   * [circuit breaker](../operations/memory.md#in-an-outage) opens.
   */
  failureCredit: 256,
  /**
   * Pause between trial deliveries while the
   * [circuit breaker](../operations/memory.md#in-an-outage) of a queue or session kind is open.
   */
  failureProbeMs: 1_000,
  /**
   * Replaces `failureProbeMs` after work has failed again, since a repeated failure needs no more
   * memory.
   */
  failureRetryProbeMs: 10,
  /**
   * Maximum extra delay of work whose failure a nearly full node
   * [could not record](../operations/memory.md#in-an-outage).
   */
  failureDelayMaxMs: 300_000,
  /**
   * While a full node refuses results, a queue with this many kept events may stop delivering until
   * some expire.
   */
  keptEventsWhenFullCount: 256,
  /** Highest rate limit that can be set on a queue, in deliveries per period. */
  rateMaxCount: 1_000_000,
  /** Default retention time of task results. */
  keepDefaultMs: 3_600_000,
  /** Maximum retention time of events and results, and maximum rate limit period: 30 days. */
  keepMaxMs: 2_592_000_000,
  /** Maximum events kept per queue. Older ones are dropped, unless `keepDone` keeps their task. */
  keptEventsMaxCount: 1_000_000,
  /** Lowest `maxEvents`. One ack can add two events, `done` and `empty`, and both must fit. */
  keptEventsMinCount: 2,
  /**
   * A purge can add events faster than clients read them. Events beyond `maxEvents` then
   * [stay this much longer](queues-and-sessions.md#the-limit-on-events).
   */
  displacedEventsGraceMs: 10_000,
  /** The `maxEvents` that `truba/bullmq` gives a queue, unless `streams.events.maxLen` is higher. */
  jobEventsDefaultCount: 20_000,
  /** Maximum tasks or sessions in one pop, take or acknowledgement. */
  takeMaxCount: 1_024,
  /** The library combines task results of up to this size into one request. */
  batchedResultMaxBytes: 1_024,
  /** Maximum total payload size of one pop. The first task is returned regardless of its size. */
  takeMaxBytes: 4_194_304,
  /**
   * By default, a worker begins to [prefetch](queues-and-sessions.md#prefetching) after this many
   * quick handler calls in a row.
   */
  prefetchProofCount: 8,
  /** By default, a worker prefetches as many tasks as it can handle in this time. */
  prefetchWorkMs: 50,
  /**
   * By default, a worker stops prefetching when it holds this many tasks, including running ones.
   */
  prefetchMaxCount: 256,
  /** Maximum total payload size that a worker prefetches by default. */
  prefetchMaxBytes: 4_194_304,
  /** By default, a worker returns all prefetched tasks when one has waited this long to start. */
  prefetchWaitMaxMs: 100,
  /** How long a worker starts one handler after another before it yields to the event loop. */
  handlerSliceMs: 2,
  /** How many handlers a worker starts one after another before it yields to the event loop. */
  handlerSliceMaxCount: 256,
  /**
   * Replaces `handlerSliceMaxCount` for a worker without `prefetch` whose node is in another
   * process.
   */
  pipelinedSliceMaxCount: 86,
  /** Maximum time that a pop or take can wait for work. */
  waitMaxMs: 60_000,
  /** Maximum subscriptions per connection. */
  connectionSubscriptionsMaxCount: 1_024,
  /**
   * Maximum runs whose result or events one connection can await. They do not count as
   * subscriptions.
   */
  connectionResultsMaxCount: 65_536,
  /** Maximum waiting pops, takes and subscriptions per node. Further ones get OVERLOADED. */
  waitersMaxCount: 100_000,
  /** Maximum event streams on one shared connection (`/v1/streams`). */
  sharedStreamsMaxCount: 1_024,
  /** Maximum credit of a subscription: how many tasks it can receive before it asks for more. */
  creditMaxCount: 10_000,
  /** Maximum tasks, queues or sessions in one page of a listing. */
  listMaxCount: 1_000,

  // Queues (internal)
  /** Maximum rows that one operation deletes, revives or releases. Larger requests are split. */
  sweepMaxRows: 1_024,
  /** The work of one request that searches tasks, in bytes examined. */
  taskSearchMaxBytes: 262_144,

  // Sessions
  /** Maximum session kinds and workflows together, not counting closed kinds. */
  kindsMaxCount: 256,
  /** Maximum length of a session kind's name. */
  kindNameMaxBytes: 64,
  /** Maximum records in one session. */
  sessionRecordsMaxCount: 4_096,
  /** Default limit on the total size of a session's records. */
  sessionDefaultBytes: 1_048_576,
  /** Highest limit that a session kind can set on the total size of a session's records. */
  sessionMaxBytes: 16_777_216,
  /** Default number of repeats after which a session becomes dead. */
  repeatsDefaultCount: 20,
  /** Default delay before a stored session is due again. */
  repeatDelayDefaultMs: 5_000,
  /** Default random jitter for `repeatDelayDefaultMs`. */
  repeatSpreadDefaultMs: 1_000,
  /** Default `silence`. A session counts as hung if its owner sends nothing for this long. */
  silenceDefaultMs: 30_000,
  /** Minimum silence timeout that can be set on a kind. */
  silenceMinMs: 1_000,

  // Workflows
  /** Maximum length of a run id. An id without a `{tag}` is limited to `tagMaxBytes`. */
  runIdMaxBytes: 200,
  /** Default number of runs in one page of a listing. */
  runListDefaultCount: 100,
  /** Maximum runs that one request examines in a search by prefix. */
  runSearchMaxCount: 4_096,
  /** Default timeout of `clock.until` in tests, in real time. */
  clockUntilDefaultMs: 20_000,
  /** `clock.until` fails after this much real time in which nothing is running or due. */
  clockIdleMs: 250,
  /** How many runs `retryExhausted` retries at once. */
  runRetriesInFlightCount: 16,
  /** Maximum length of the name of a step, a child workflow or a signal. */
  callNameMaxBytes: 100,
  /** Maximum version number of a workflow. */
  workflowVersionMax: 1_000_000_000,
  /** Maximum JSON size of a run's input, its result, a signal, a step result or an event. */
  runValueMaxBytes: 1_000_000,
  /** Maximum items in one `ctx.map`. */
  mapItemsMaxCount: 20_000,
  /** Each item of a map adds this much to the `maxBytes` of its run, up to `historyMaxBytes`. */
  itemAllowanceBytes: 640,
  /** Default number of items that a map has in progress. */
  mapConcurrencyDefault: 20,
  /** Highest number of items that a map can have in progress. */
  mapConcurrencyMax: 1_000,
  /**
   * `get` shows this many failed items of each map, and as many open ones. `items` lists the
   * others.
   */
  mapShownItemsCount: 5,
  /**
   * If more calls of one map have lost their undos, the run's `lostUndos` names the map instead of
   * each call.
   */
  mapLostUndosMaxCount: 100,
  /**
   * When a client reads a run with at least this many records, the node caches the decoded history.
   */
  shownHistoryMinCount: 512,
  /**
   * How long a decoded history stays cached after its last read. The console polls at least twice
   * as often.
   */
  shownHistoryKeepMs: 60_000,
  /** Maximum memory for a node's cache of decoded histories. A single history may exceed it. */
  shownHistoriesMaxBytes: 50_331_648,
  /** Maximum length of the key of a map's item. */
  mapKeyMaxBytes: 4_096,
  /**
   * An item's name consists of its map's name and its key. A longer name is shortened, and ends
   * with a hash.
   */
  itemNameMaxBytes: 84,
  /** Maximum calls or events that one note of a history lists, so that it fits a record. */
  noteCallsMaxCount: 2_000,
  /** Maximum calls that the dry run of a retry lists. */
  dryRunCallsMaxCount: 10_000,
  /**
   * Maximum calls and attempts in a run's history. It rises in proportion if `maxBytes` is above
   * its default.
   */
  historyRecordsMaxCount: 4_096,
  /** Default limit on the size of a run's history. */
  historyDefaultBytes: 4_194_304,
  /** Highest `maxBytes` of a workflow, which limits the size of each run's history. */
  historyMaxBytes: 14_680_064,
  /**
   * Default `keepBytes` if finished runs stay in memory: the total size of their histories, per
   * workflow. [Shared](#shared-limits).
   */
  historiesKeepDefaultBytes: 16_777_216,
  /** Default `keepBytes` if finished runs move to disk. [Shared](#shared-limits). */
  historiesOnDiskDefaultBytes: 1_073_741_824,
  /** Default retention time of a finished run's id and result: one day. */
  runKeepDefaultMs: 86_400_000,
  /** Minimum time for which `keepFailed` keeps a run, so that waiting clients get its error. */
  failedKeepMinMs: 1_000,
  /** Maximum unconsumed signals per run. */
  runSignalsMaxCount: 1_024,
  /** Maximum total size of a run's unconsumed signals. */
  runSignalsMaxBytes: 4_194_304,
  /** Default `timeout` of `ask`. It is long enough for a lost worker to be noticed. */
  questionTimeoutDefaultMs: 50_000,
  /** After its timeout, `ask` waits this long for confirmation that the question was withdrawn. */
  withdrawalWaitMs: 3_000,
  /** Total size of the answers that are kept in case an `ask` is repeated. [Shared](#shared-limits). */
  answersKeepBytes: 67_108_864,
  /** Minimum time that an answer is kept, even beyond `answersKeepBytes` or on a full node. */
  answerKeepMinMs: 60_000,
  /**
   * Default `eventsBytes`: the total size of the events that a run keeps. Beyond it, the oldest are
   * dropped.
   */
  runEventsDefaultBytes: 1_048_576,
  /** Highest `eventsBytes` of a workflow, which limits the events that each run keeps. */
  runEventsMaxBytes: 16_777_216,
  /** `emit` waits while this many bytes of the run's emitted values are not stored yet. */
  outputUnwrittenMaxBytes: 65_536,
  /**
   * A worker collects a run's emitted values for this long between writes. It writes sooner if
   * `emit` is waiting.
   */
  outputWriteEveryMs: 25,
  /** Default number of attempts for a step. */
  stepAttemptsDefaultCount: 10,
  /** Highest number of attempts that can be set on a step. */
  stepAttemptsMaxCount: 1_000,
  /**
   * Default `grace`: how long a [stopped scope](workflows.md#scopes) waits for a step that ignores
   * its abort signal.
   */
  stepGraceDefaultMs: 30_000,
  /**
   * A run that loses its worker this many times in a row without progress
   * [runs alone](attempts.md#work-that-crashes-its-process).
   */
  runLossesBeforeIsolationCount: 5,
  /**
   * How long work that must [run alone](attempts.md#work-that-crashes-its-process) waits for
   * running handlers. Ordinary work then pauses for at most the same time.
   */
  isolationPauseMaxMs: 60_000,
  /**
   * When workers have paused for `isolationPauseMaxMs` so that work suspected of a crash could run
   * alone, they do their ordinary work for this long before they pause again.
   */
  isolationBreakMs: 10_000,
  /**
   * When work has [run alone](attempts.md#work-that-crashes-its-process) for this long, the next
   * such work starts beside it.
   */
  isolationTurnMaxMs: 600_000,
  /** Default number of runs that a worker executes concurrently. */
  runsDefaultCount: 16,
  /** Default number of waiting runs that workers keep in memory. */
  runCacheDefaultCount: 1_000,
  /**
   * Default memory for the waiting runs that workers keep, capped at a quarter of the heap limit.
   */
  runCacheDefaultBytes: 268_435_456,
  /** A worker drops a run from its memory after this long without a delivery. */
  runCacheIdleMs: 600_000,
  /**
   * A run with at most this many records is not kept in a worker's memory. It is replayed whenever
   * it resumes.
   */
  historyShortCount: 16,
  /**
   * Maximum records delivered with a run whose history exceeds `historyShortCount`. The worker
   * fetches any others that it lacks.
   */
  historyTailMaxCount: 32,
  /** Maximum total size of the records that `historyTailMaxCount` counts. */
  historyTailMaxBytes: 32_768,
  /** Maximum records of a history that a worker fetches in one request. */
  historyPageMaxCount: 4_096,
  /** A fetched page of a history ends with the record that reaches this size. */
  historyPageBytes: 1_048_576,
  /** How long a run is delayed if its worker fails to fetch its history. */
  historyRereadMs: 1_000,
  /**
   * A `ctx.atomic` group is refused this long after its worker last updated the run, so that a
   * stalled worker cannot apply it twice.
   */
  receiptWindowMs: 3_600_000,
  /** Maximum length of a failure reason. Longer reasons are truncated. */
  reasonMaxBytes: 1_024,
  /** Maximum length of a failure's stack. Longer stacks are truncated. */
  stackMaxBytes: 2_048,
  /** Maximum JSON size of the class name and properties that a workflow records for an error. */
  errorTraitsMaxBytes: 1_024,

  // Workflows (internal)
  /** Extra history space reserved for recording a run's failure, cancellation and undo steps. */
  historyReserveBytes: 2_097_152,
  /** Extra history records reserved for a run's failure, cancellation and undo steps. */
  historyReserveCount: 8_192,
  /** The size of a history with its reserve, whatever its `maxBytes`. */
  historyCapacityBytes: 16_777_216,
  /** The same in records. */
  historyCapacityCount: 262_144,
  /** The part of the reserve that is kept for failures, retries, a cancel and failed undos. */
  historyNotesBytes: 262_144,
  /** The same in records. */
  historyNotesCount: 256,
  /** A call reserves this much for its end, and again for its undo, beside the names in them. */
  callAllowanceBytes: 200,
  /** Without a `result` schema, a task's larger result is dropped once a history is half full. */
  unaskedResultBytes: 64,
  /** Length to which the texts of an error are cut if a history is short of space. */
  historyShortErrorBytes: 80,
  /** The allowance of a call within a map, whose records are short. */
  mapCallAllowanceBytes: 48,
  /** A map begins only if the history can hold this many records for each item. */
  itemAllowanceCount: 6,
  /** The size of the errors that the maps of a run record in full, between two retries. */
  mapErrorsBytes: 524_288,
  /** After a retry, a run with maps may grow by at least this much, for the items in progress. */
  mapResumeBytes: 655_360,
  /** Maximum records, used signals or handled children in one turn of a run. */
  runTurnItemsMaxCount: 4_096,
  /** Maximum size of a turn that a run which has begun may write on any full node. */
  smallTurnMaxBytes: 1_024,
  /** The length of a history up to which that holds. */
  smallTurnMaxRecords: 64,
  /** A full partition begins another run after this long without an end. */
  pacedPauseMs: 250,
  /** A partition that refuses results advances another session after this long without an end. */
  favouredPauseMinMs: 1_000,
  /** That pause doubles each time, up to this length. */
  favouredPauseMaxMs: 300_000,
  /** The readers of a finished run have at least this long to fetch its events. */
  finishedEventsKeepMs: 5_000,
  /** Interval at which a partition moves its finished runs to disk. */
  offloadEveryMs: 30_000,
  /** They move sooner once they have this many times the size from which a value stays on disk. */
  offloadBatchRatio: 128,
  /** An operation that moves finished runs to disk ends once it has this size. */
  offloadMaxBytes: 262_144,
  /** An operation that moves or drops histories ends after this many records and events. */
  offloadMaxRows: 4_096,
  /** Maximum size of a run's record or error that is stored as changes to a shared sample. */
  sharedErrorMaxBytes: 16_384,
  /** Length to which a nearly full partition cuts the message of an attempt that is repeated. */
  shortErrorMaxBytes: 120,
  /** How often a worker polls an active run for signals, in case a notification was lost. */
  runCheckMs: 10_000,
  /** Maximum pushes or atomic groups that a run sends together. */
  callBatchMaxCount: 256,
  /** The pushes that a run sends together end with the payload that exceeds this size. */
  callBatchMaxBytes: 262_144,
  /** A run tries a full queue again after a quarter of its wait so far, but at least this time. */
  fullQueueDelayMinMs: 1_000,
  /** Maximum time between a run's pushes to a full queue. */
  fullQueueDelayMaxMs: 30_000,
  /** After this many records of full queues, a run adds one only if it has no task in the queue. */
  fullQueueRecordsCount: 32,
  /** A cancel or timeout that no worker takes is reported once it is this much overdue. */
  overdueStopWarningMs: 5_000,
  /** Maximum number of running steps that a run names. */
  runningStepsMaxCount: 8,
  /** Maximum number of descendants that are searched for the calls that a cancel waits for. */
  cancelSearchMaxCount: 32,
  /** Time after which a step that no write preceded is reported as running. */
  stepReportMs: 1_000,
  /** The share of a history's maximum size that the stacks of errors may use. */
  historyStacksRatio: 1 / 32,
  /** Maximum delay before retrying a run whose workflow version was too new for its worker. */
  runVersionDelayMaxMs: 10_000,
  /** A page of a run's events ends with the event that exceeds this length of JSON. */
  runEventsPageLength: 65_536,
  /** Maximum length of the receipt name that makes a `ctx.atomic` group apply only once. */
  receiptMaxBytes: 255,

  // HTTP handlers
  /** Default timeout of one request to a handler. */
  handlerTimeoutDefaultMs: 30_000,
  /** Maximum `timeout` of a handler, and the longest Retry-After that is honored. */
  handlerWaitMaxMs: 3_600_000,
  /** Default `concurrency` of a handler: how many deliveries each node runs at once. */
  handlerSlotsDefaultCount: 16,
  /** Maximum `concurrency` of a handler. */
  handlerSlotsMaxCount: 1_024,
  /**
   * Maximum size of a handler's response. The largest record fits, even with every byte escaped.
   */
  handlerAnswerMaxBytes: 8_388_608,
  /**
   * Consecutive failures that open a handler's [circuit breaker](handlers.md#the-circuit-breaker).
   * A failure to connect opens it at once.
   */
  breakerFailuresCount: 5,
  /** Delay before the first trial request to a handler that is down. */
  probeMinMs: 250,
  /** Maximum delay between trial requests to a handler that is down. */
  probeMaxMs: 5_000,
  /**
   * Delay between trial requests to a handler that [rejects](handlers.md#failures) work without
   * `Retry-After`.
   */
  rejectionPauseMs: 50,

  // HTTP handlers (internal)
  /** One in this many probes may repeat a rejected one, while other work waits. */
  probesPerReturnCount: 4,
  /** The same after `Retry-After`. Its pauses are long, so 4 would delay work long after the limit. */
  probesPerDeferredReturnCount: 1.25,
  /** Maximum failed tasks or sessions that a handler's circuit breaker remembers. */
  breakerMemoryMaxCount: 10_000,
  /** A warning is logged if a handler is still running this long after its timeout. */
  timeoutGraceMs: 1_000,

  // Schedules
  /** Maximum schedules. [Shared](#shared-limits). */
  schedulesMaxCount: 40_000,
  /** Maximum size of a schedule's payload. */
  schedulePayloadMaxBytes: 65_536,
  /** Maximum characters in each of a schedule's cron pattern, time zone and placeholder. */
  scheduleTextMaxCount: 512,
  /** Shortest interval of a schedule. */
  scheduleEveryMinMs: 1_000,
  /** With catch-up `none`, a schedule still fires if it is at most this late. */
  scheduleGraceMs: 10_000,
  /** Initial delay before a schedule retries a firing that was rejected. */
  scheduleRetryMinMs: 1_000,
  /** Maximum delay before a schedule retries a firing that was rejected. */
  scheduleRetryMaxMs: 60_000,
  /** How long a schedule that its definition no longer names keeps its state: one day. */
  scheduleRetiredMs: 86_400_000,

  // Definitions
  /** Maximum size of the schedules of one definition, as JSON with their values in base64. */
  declaredSchedulesMaxBytes: 1_048_576,
  /** How often a process that has declared settings asks whether another has replaced them. */
  declarationCheckMs: 10_000,
  /** How long no process must renew a declaration before one that it had replaced returns. */
  declarationDoubtMs: 30_000,
  /** Maximum definitions that a client remembers. It declares a forgotten one again at its next use. */
  declarationsMaxCount: 100_000,

  // Schedules (internal)
  /** Maximum failing schedules that the status lists by name. The rest are only counted. */
  schedulesShownMaxCount: 20,
  /** Schedules that fire in one commit, so that many do not delay other requests. Shared. */
  scheduleRoundMaxCount: 256,
  /** The time for planning those firings. Shared. */
  scheduleRoundMaxMs: 4,

  // Documents
  /** Longest retention of the history of documents, unless it is kept for ever: a hundred years. */
  documentHistoryMaxDays: 36_500,
  /** Maximum UTF-8 length of a source name, which identifies the author of a document change. */
  documentSourceMaxBytes: 128,
  /** Maximum length of a document name. */
  documentNameMaxBytes: 128,
  /** Maximum documents per node. Creating more gets OVERLOADED. */
  documentsMaxCount: 10_000,
  /** Maximum size of a document as canonical JSON. A patch that exceeds it fails on every node. */
  documentMaxBytes: 16_777_216,
  /** Maximum size of a patch. */
  documentPatchMaxBytes: 1_048_576,
  /** Maximum operations in one patch. */
  documentPatchMaxOperations: 10_000,
  /** The response to a change includes the document's hash if the document is at most this size. */
  documentHashedMaxBytes: 262_144,
  /** Maximum nesting depth of a document. */
  documentDepthMaxCount: 256,
  /**
   * Maximum size of a message from a [document peer](documents.md#peers). A larger one closes the
   * connection.
   */
  documentMessageMaxBytes: 8_388_608,
  /**
   * Maximum message size that a [plain peer](documents.md#plain-peers) can read. Larger messages
   * are not sent to it.
   */
  documentPlainMaxBytes: 32_768,
  /** Maximum document watchers per node. Further ones get OVERLOADED. */
  documentWatchersMaxCount: 1_000,
  /** Maximum connections over which a node exchanges documents. */
  documentLinksMaxCount: 256,
  /** Maximum Truba nodes that a node tracks as members of its documents. */
  documentNodesMaxCount: 1_024,
  /** Maximum transactions in one page of a document's history. */
  documentHistoryMaxCount: 1_000,
  /** Maximum idempotency keys of document changes per node. Further ones get OVERLOADED. */
  documentKeysMaxCount: 500_000,

  // Documents (internal)
  /** Transactions per document that stay undoable. An older late arrival forces a full rebuild. */
  documentTailMaxCount: 200_000,
  /** Maximum operations in one change sent to watchers. A larger change is sent as a snapshot. */
  documentChangeMaxOperations: 1_000,
  /** Idle time after which a document is unloaded from memory. */
  documentIdleMs: 60_000,
  /** Delay before a document's files are read again after a read error. */
  documentReadRetryMs: 1_000,
  /** How often nodes exchange their document clocks. */
  documentHeartbeatMs: 1_000,
  /** A document link to another Truba node is closed after it has been silent this long. */
  documentLinkSilenceMs: 10_000,
  /** Sending on a document link pauses when this much output is buffered. */
  documentLinkBufferMaxBytes: 1_048_576,
  /** Maximum size of a transaction batch between Truba nodes. A larger transaction goes alone. */
  documentBatchMaxBytes: 262_144,
  /** How far ahead a node reserves timestamps on disk, so that they increase across a restart. */
  documentClockReserveMs: 5_000,
  /** After startup, how long document changes wait for every member to report its state. */
  documentFirstReportsMs: 2_000,
  /** How long readiness waits for the documents of a member that is unreachable or stalled. */
  documentCatchUpStallMs: 10_000,
  /** Minimum delay before a node reconnects to a document peer. */
  documentRedialMinMs: 250,
  /** Maximum delay before a node reconnects to a document peer. */
  documentRedialMaxMs: 30_000,
  /** How long a configured document peer must be unreachable before it is reported. */
  documentPeerLostMs: 10_000,
  /** How long a node waits for an Id that a plain peer has skipped, while all peers are connected. */
  documentSkippedIdWaitMs: 2_000,
  /** Out-of-order transactions buffered per source. Further ones are dropped and fetched again. */
  documentGapMaxCount: 10_000,

  // Protocol
  /** Maximum arguments in one RESP command. */
  respArgumentsMaxCount: 32_768,
  /** Maximum size of a RESP command. A larger one is skipped and answered with an error. */
  respCommandMaxBytes: 8_388_608,
  /**
   * Maximum size of a RESP argument. It exceeds `valueMaxBytes`, so that an oversized value gets a
   * more specific error.
   */
  respArgumentMaxBytes: 1_114_112,
  /** Maximum length of an inline RESP command. */
  respInlineMaxBytes: 65_536,
  /** Maximum line length in the line protocol. It fits a value with its command and key. */
  lineMaxBytes: 1_049_600,

  // Protocol (internal)
  /** Largest oversized RESP bulk string that is skipped. A larger one closes the connection. */
  respSkipMaxBytes: 536_870_912,
  /** Maximum nesting depth of a RESP reply. */
  respReplyMaxDepth: 32,
  /** Values of at least this size get their own buffer in a RESP reply. */
  respAnswerTextMaxBytes: 16_384,
  /** Maximum bytes read from a new connection to detect its protocol. */
  firstBytesMaxBytes: 1_024,

  // Connections
  /** File descriptors reserved for the log, checkpoints and merges. */
  ownFilesMaxCount: 128,
  /**
   * Maximum client connections, capped at 3/4 of the
   * [available file descriptors](../operations/memory.md#open-files). Further ones get
   * MAXCONNECTIONS.
   */
  connectionsMaxCount: 12_000,
  /** The node stops reading from a connection that has this many unanswered requests. */
  connectionPendingMaxCount: 16_384,
  /**
   * A write without a request id on the client port gets
   * [an error](../guides/from-redis.md#slow-writes) after this long, before its client resends it.
   */
  writeReplyMaxMs: 3_500,
  /** The node stops reading from a connection that has this much unread output. */
  connectionOutputPauseBytes: 1_048_576,
  /** Maximum total size of the values in a multi-record read. A larger read is rejected. */
  answerMaxBytes: 33_554_432,
  /** The node closes a connection that has this much unread output. */
  connectionOutputMaxBytes: 67_108_864,
  /** Maximum unread output across all clients. Beyond it, output to slow readers is paused. */
  unreadAnswersMaxBytes: 268_435_456,
  /** A client that reads nothing this long is disconnected if others need its buffer memory. */
  unreadStallMaxMs: 5_000,
  /**
   * Memory for all partly received requests and commands queued in MULTI. The connection that
   * exceeds it is closed.
   */
  requestsHeldMaxBytes: 268_435_456,
  /** Maximum time from the first to the last byte of a request. */
  requestArrivalMaxMs: 60_000,
  /** Maximum length of a connection's name, library name or library version. */
  clientNameMaxBytes: 256,
  /** Failed authentication attempts after which a connection is closed. */
  authenticationFailuresMaxCount: 8,
  /** Time within which a connection must authenticate, if the node requires a token. */
  authenticationMaxMs: 30_000,
  /** Requests after which a connection that has not authenticated is closed. */
  unauthenticatedMaxRequests: 64,
  /** Maximum partial request size before authentication. A larger one closes the connection. */
  unauthenticatedHeldMaxBytes: 16_384,
  /** Timeout of a TLS handshake. */
  tlsHandshakeMaxMs: 10_000,
  /** Maximum total size of the commands queued in one MULTI. */
  multiMaxBytes: 4_194_304,

  // Connections (internal)
  /** Maximum data that one connection's pipelined reads fetch from other nodes at a time. */
  recordQueryMaxBytes: 2_097_152,
  /** Maximum keys that pipelined reads fetch at a time, unless a single command has more. */
  recordQueryMaxKeys: 1_024,
  /** Delay of the reply to a failed authentication, multiplied by the failures so far. */
  authenticationFailureDelayMs: 200,

  // The client
  /** Maximum unanswered requests per client. Further calls get OVERLOADED. */
  clientPendingMaxCount: 65_536,
  /** Maximum writes in flight per client. Further writes wait. */
  clientWritesMaxCount: 16_384,
  /**
   * Up to this many runs that start together get random ids in one partition, so that they share
   * writes.
   */
  neighbourRunsMaxCount: 32,
  /** Maximum total size of a client's unsent requests. Further calls get OVERLOADED. */
  clientPendingMaxBytes: 67_108_864,
  /**
   * A client sends buffered requests as soon as they reach this size, without waiting for the event
   * loop.
   */
  clientFlushBytes: 60_000,
  /** Maximum unread changes of a document subscription. Beyond it, a snapshot replaces them. */
  clientDocumentPendingMaxCount: 1_024,
  /**
   * Approximate maximum size of a document subscription's unread changes. Beyond it, a snapshot
   * replaces them.
   */
  clientDocumentPendingMaxBytes: 16_777_216,
  /** Default `timeout` of a client call, including its retries. */
  clientTimeoutMs: 30_000,
  /** Timeout of one attempt to connect to a node. */
  clientConnectMaxMs: 5_000,
  /** How long a client waits for one address before it also tries another. */
  clientHeadStartMs: 500,
  /** A client pings a node that is silent this long, and disconnects after twice as long. */
  clientSilenceMs: 5_000,
  /**
   * How long `stop` and `close` together wait for an unreachable node. It is below Docker's 10 s
   * for stopping.
   */
  clientStopMaxMs: 5_000,

  // The client (internal)
  /** Delay before a client's first retry. It doubles with each further retry. */
  clientRetryMinMs: 20,
  /** Maximum delay between a client's retries. */
  clientRetryMaxMs: 2_000,
  /** Maximum delay between a client's retries while `stop` or `close` waits for the node. */
  clientStopRetryMs: 200,
  /** An HTTP client verifies the node's cluster id again after this long without a response. */
  clientClusterCheckAfterMs: 500,

  // HTTP
  /**
   * Maximum HTTP connections, capped at 1/4 of the
   * [available file descriptors](../operations/memory.md#open-files). Further ones get
   * MAXCONNECTIONS.
   */
  httpConnectionsMaxCount: 4_096,
  /** Maximum size of a request line and its headers. */
  httpHeadersMaxBytes: 16_384,
  /** Maximum size of a JSON request body. */
  httpBodyMaxBytes: 8_388_608,
  /** Maximum body of a request to a console that is mounted in your application. */
  consoleBodyMaxBytes: 4_194_304,
  /**
   * A mounted console reads and discards an oversized body up to this size, because a browser sees
   * the error only after sending.
   */
  consoleDiscardMaxBytes: 67_108_864,
  /** Timeout for receiving the headers of a request. */
  httpHeadersArrivalMaxMs: 20_000,
  /** The node stops reading from an HTTP connection that has this many unanswered requests. */
  httpPipelinedMaxCount: 64,
  /** Idle time after which an HTTP connection is closed. */
  httpKeepAliveMs: 75_000,
  /** How often an event stream sends a keep-alive, so that proxies do not close it. */
  eventKeepAliveMs: 15_000,
  /** An event stream is closed if its client reads nothing for this long. */
  eventStallMaxMs: 60_000,
  /** Status and metrics list this many queues, the first by name. */
  queuesShownMaxCount: 200,
  /** Metrics also cover up to this many queues of any name that are late or failing. */
  troubledQueuesInMetricsMaxCount: 100,
  /** Maximum queues, and maximum running tasks, that `truba status` lists. */
  workShownMaxCount: 10,
  /**
   * Minimum time that tasks must wait before a stalled or growing queue counts as
   * [late](queues-and-sessions.md#health).
   */
  lateAfterMs: 60_000,
  /** A task or a step that has run this long is reported, even if no other work waits for it. */
  hungAfterMs: 600_000,
  /**
   * A status looks for such a step in this many of a workflow's oldest running runs.
   * [Shared](#shared-limits).
   */
  runsCheckedForHangsCount: 80,
  /**
   * Number of latest deliveries that decide whether a queue is
   * [failing](queues-and-sessions.md#health). More than half must have failed.
   */
  failingWindowCount: 20,
  /** A queue counts as failing only with at least this many failures. */
  failingMinCount: 5,
  /** The period covered by a queue's recent counts, percentiles and most common error. */
  recentPeriodMs: 300_000,
  /** A queue's most common error is truncated to this size. */
  commonErrorMaxBytes: 200,
  /** Maximum tasks in the list of running tasks. */
  runningTasksMaxCount: 1_000,
  /** A queue is reported as unattended if tasks are ready this long and no worker holds any. */
  unattendedAfterMs: 30_000,
  /**
   * Maximum `offset` of a queue search, so that a partition's results fit in one message between
   * nodes.
   */
  queueSearchOffsetMaxCount: 30_000,

  // HTTP (internal)
  /** How often the server checks for requests that are arriving too slowly. */
  httpSlowCheckEveryMs: 5_000,
  /** Idle time before TCP keep-alive probes are sent. */
  tcpKeepAliveMs: 60_000,
  /** Tasks or sessions that an event stream prefetches for its client. */
  eventWindowCount: 32,
  /** How long a status request waits for remote partitions before it responds without them. */
  statusWaitMaxMs: 1_000,
  /** Length of one interval of `/v1/activity`. */
  activityIntervalMs: 10_000,
  /** Number of intervals that `/v1/activity` keeps: one hour. */
  activityIntervalsCount: 360,
  /** Durations that are sampled for the percentiles of one queue and interval. */
  durationSampleMaxCount: 256,
  /** Maximum leases of one queue that are read to find the longest. */
  leasesReadMaxCount: 1_000,
  /** Rows of 56 bytes for the charts of queues: one per busy queue and interval. Shared. */
  queueActivityMaxRows: 262_144,
  /** Maximum leases that are read to count the tasks of a queue's workers. */
  heldTasksReadMaxCount: 10_000,
  /** Maximum workers that one node lists for a queue. */
  workersShownMaxCount: 100,
  /** Maximum characters in the name of a subscription. The library cuts a worker's name to it. */
  workerNameMaxLength: 100,
  /** Maximum queues whose workers a node reports to the other nodes at a time. */
  workerReportsMaxCount: 16,
  /** How long the nodes keep reporting a queue's workers after the last request for them. */
  workerReportsKeptMs: 10_000,
  /** How long a request for a queue's workers waits for the other nodes' first reports. */
  workerReportsWaitMaxMs: 4_000,
  /** The same for the running tasks. It is shorter, so that `truba status` gets its reply in time. */
  runningTasksWaitMaxMs: 3_000,

  // Write pipeline
  /** Maximum uncommitted data per node. Beyond it, writers wait and their sockets are not read. */
  pipelineMaxBytes: 67_108_864,
  /** Maximum uncommitted operations per node. Beyond it, writers wait. */
  pipelineMaxOperations: 262_144,

  // Write pipeline (internal)
  /** A batch is sealed when it reaches this size. */
  batchMaxBytes: 1_048_576,
  /** A batch is sealed when it reaches this many operations. */
  batchMaxOperations: 8_192,
  /** The retry delay suggested with OVERLOADED. */
  overloadedRetryAfterMs: 50,
  /** Time spent applying entries before yielding to the event loop; 5 ms with background work. */
  applyTurnMaxMs: 3,
  /** Maximum time that a node collects incoming writes so that they share one sync. */
  turnPatienceMs: 1,
  /** Maximum pushes to a queue in one batch whose tasks a waiting worker pops in that batch too. */
  earlyPopMaxCount: 16,
  /** Maximum expired or due rows that one background operation processes. */
  dueMaxRows: 1_024,
  /** Such operations in one commit, while there is a backlog. Shared. */
  dueSlicesMaxCount: 4,
  /** Operations between two comparisons of a partition's digest across its replicas. */
  digestEveryOperations: 65_536,
  /** Fraction by which log time slows down while it is ahead of the wall clock. */
  logTimeSlewRatio: 1 / 16,
  /** An unexpected advance of log time by more than this is treated as a clock jump. */
  logTimeJumpMs: 1_000,
  /** Deadlines are paused this long after a clock jump, so that waiting requests are read first. */
  logTimeRestMs: 100,
  /** How often log time is recorded while it is ahead of the wall clock and deadlines are set. */
  logTimeNoteMs: 60_000,

  // Request ids
  /** How long a request id is remembered, regardless of clock changes. */
  onceWindowMs: 600_000,
  /** Default memory for request ids per node. When it is full, requests with a new id wait. */
  requestIdsBytes: 536_870_912,
  /** Lowest configurable memory for request ids. */
  requestIdsMinBytes: 1_048_576,
  /** Highest configurable memory for request ids. */
  requestIdsMaxBytes: 68_719_476_736,
  /** How long the request id memory can stay full before requests with a new id get OVERLOADED. */
  requestIdWaitMaxMs: 5_000,
  /** Largest response stored with a request id. If it is larger, a retry gets REQUESTDONE. */
  requestAnswerMaxBytes: 4_096,
  /** How far the timestamp in a request id can be ahead of the partition's clock. */
  requestAheadMaxMs: 60_000,

  // Request ids (internal)
  /** The retry delay suggested with OVERLOADED when the request id memory is full. */
  requestIdRetryAfterMs: 1_000,

  // Log
  /**
   * Default size of a segment (one file of the log) on a server. `open` uses `walSegmentMinBytes`.
   */
  walSegmentBytes: 67_108_864,
  /** Lowest configurable size of a log segment. */
  walSegmentMinBytes: 16_777_216,
  /** Highest configurable size of a log segment. */
  walSegmentMaxBytes: 1_073_741_824,
  /** Disk space reserved for operations that free space, in addition to the next log segment. */
  diskReserveBytes: 268_435_456,
  /** Maximum fraction of a small disk that `diskReserveBytes` reserves. */
  diskReserveMaxRatio: 1 / 8,
  /**
   * Maximum leased tasks per queue while the
   * [disk is nearly full](../operations/memory.md#a-full-disk).
   */
  fullDiskLeasesMaxCount: 1_024,
  /** On a disk smaller than this, the log segment size defaults to `walSegmentMinBytes`. */
  smallDiskBytes: 4_294_967_296,
  /** A node stops if it has pending writes and commits none of them for this long. */
  confirmSilenceMaxMs: 60_000,

  // Values on disk (internal)
  /** A value of at least this size stays in the log instead of in memory. */
  referenceMinBytes: 512,
  /** A priority of a queue with more waiting tasks than this packs its new ones into bundles. */
  bundleAfterTasks: 4_096,
  /** Tasks in one bundle, including its head. */
  bundleMaxTasks: 128,
  /** A task whose name, metadata and own settings take more than this is not bundled. */
  bundleProfileMaxBytes: 500,
  /** Events of purged or expired tasks that share one row. */
  bundleEventsCount: 64,
  /** Such an event is kept at most this much longer, until the last one of its row expires. */
  bundleEventsMaxMs: 60_000,
  /** A block of values for a peer or a backup ends with the value that reaches this size. */
  valueBlockBytes: 1_048_576,
  /** The most references that a transfer or backup sorts at once, at 24 bytes of memory each. */
  valueWindowCount: 1_000_000,
  /** Below that, it sorts this share of a partition's references at once. */
  valueWindowRatio: 0.25,
  /** But it sorts at least this many, because each window costs a scan of the rows. */
  valueWindowMinCount: 200_000,
  /** The cache of values has at least this size, or a sixteenth of a smaller memory limit. */
  valueCacheMinBytes: 16_777_216,
  /** Its size without a memory limit. */
  valueCacheDefaultBytes: 268_435_456,
  /** A push to a queue with more payload than this is not cached: its pop is far away. */
  valueCachedQueueBytes: 8_388_608,
  /** Memory for the indexes of value files. */
  valueIndexCacheBytes: 16_777_216,
  /** Extents that are read together from an index that is not in that cache: 4 KiB. */
  valueIndexPageExtents: 256,
  /** The pause before a damaged segment is searched again, or a rebuilt index is written again. */
  valueIndexRetryMs: 60_000,
  /** Reads of values that run at once. The thread pool has four threads. */
  valueReadsMaxCount: 2,
  /** Maximum size of one such read, unless a single value is larger. */
  valueReadMaxBytes: 4_194_304,
  /** Values that requests wait for share a read if at most this much lies between them. */
  valueReadGapBytes: 32_768,
  /** The same for a pass or scrub, each of whose reads may wait for a long turn. */
  valueScanGapBytes: 1_048_576,
  /** The same for a transfer or backup. The entries of other partitions lie in its gaps. */
  valueExportGapBytes: 131_072,
  /** A pop that misses the cache also reads this much of the queue's next payloads. */
  valueReadAheadBytes: 262_144,
  /** Waiters get no more work while this much is waiting to be read. */
  valuePendingMaxBytes: 33_554_432,
  /** Packs that one pass writes. It holds their references in memory. */
  valuePassMaxPacks: 8,
  /** A pass's pause, relative to its work, until the log has begun two more segments. */
  valuePassPauseRatio: 1.5,
  /** A value that stays unreadable for this long, while others can be read, counts as damaged. */
  valueUnreadableMaxMs: 600_000,
  /** How often a node tries unreadable values again, and asks its peers for them. */
  valueRetryMs: 2_000,
  /** The same once they count as damaged. A failed scrub also waits this long. */
  valueLostRetryMs: 60_000,
  /** The values of a file with which such a try begins. */
  valueRetryCount: 8,
  /** The first delay of a task, session or run that has an unreadable value. */
  unreadableDelayMinMs: 1_000,
  /** That delay doubles up to this, unless many values are unreadable. */
  unreadableDelayMaxMs: 30_000,
  /** With many, it doubles up to this time for each unreadable value. */
  unreadableItemMs: 100,
  /** Value files whose sizes a member checks each second. */
  valueWatchCount: 16,
  /** How often the scrub reads a file that has a damaged or unreadable value. */
  valueCopyRetryMs: 3_600_000,
  /** How often the scrub reads each live value. */
  valueScrubEveryMs: 604_800_000,
  /** The pace of its reads. */
  valueScrubBytesPerSecond: 16_777_216,
  /** Files whose references it collects at once. */
  valueScrubMaxFiles: 4,

  // Log (internal)
  /** Number of live log segments, including the open one, that triggers checkpoints. */
  checkpointSegmentsCount: 2,
  /** Checkpoints are deferred up to this many segments while the same rows keep being rewritten. */
  checkpointSegmentsMaxCount: 8,
  /** This many entries since the last checkpoints start the next, however small they are. */
  checkpointEntriesCount: 10_000,
  /** A new segment is not filled with zeros if the last one's batches averaged this size. */
  walSparseBatchBytes: 65_536,
  /** A run's event is slow to replay, so it counts as this much log towards the next checkpoint. */
  checkpointEventBytes: 512,
  /** The node warns if its log has more segments than that, and frees none for this long. */
  logPinnedMaxMs: 60_000,
  /** After this long without starting a new segment, the log keeps only two spare segments. */
  walIdleAfterMs: 300_000,
  /** Maximum data written per sync. Larger writes use several syncs. */
  walBatchMaxBytes: 8_388_608,
  /** Maximum size of a write of the log that a standalone server syncs on its event loop. */
  inlineWriteMaxBytes: 8_192,
  /** It does so only while such writes take less than this on average. */
  inlineSyncMaxMs: 0.5,
  /** How often free disk space is checked. */
  diskCheckEveryMs: 1_000,
  /** Maximum share of a small disk for writes that are admitted, but not yet in the log. */
  pipelineDiskRatio: 1 / 128,
  /** How long after a disk stall a node does not ask to lead again. */
  walSyncWaryMs: 10_000,

  // State (internal)
  /** Time that a checkpoint or merge runs before yielding to the event loop. */
  backgroundSliceMs: 2,
  /** Maximum turns of the event loop between two slices. A write needs several turns. */
  backgroundYieldMaxTurns: 8,
  /** Time that a scan of the log or a rebuild of indexes runs before yielding to the event loop. */
  loadSliceMs: 5,
  /** Rows that a rebuild of indexes visits between two checks of the clock. */
  loadStepRowsCount: 64,
  /** Size of the entries that a follower applies between two checks of the clock. */
  applyStepMaxBytes: 8_192,
  /** Partitions that a start loads at once. Each adds a slice to a turn of the event loop. */
  loadingPartitionsMaxCount: 4,
  /** While the node is writing, a backup or a pass pauses after working this long. */
  pacedSliceMs: 10,
  /** Maximum length of one such pause. */
  pacedPauseMaxMs: 250,
  /** Size of one block in a sorted file, including row headers. */
  sortedFileBlockBytes: 65_536,
  /** Size of one write to a checkpoint file. */
  sortedFileWriteBytes: 1_048_576,
  /** Size of one read from a checkpoint file. Each reader uses two buffers of this size. */
  sortedFileReadBytes: 524_288,
  /** A checkpoint file is synced each time this much is written, so that no sync takes long. */
  fileSyncEveryBytes: 2_097_152,
  /** Delta checkpoints that a partition accumulates before the small ones are merged. */
  deltasMaxCount: 16,
  /** If the latest delta checkpoint is at least this large, `deltasMaxCount` is doubled. */
  deltaLargeBytes: 8_388_608,
  /** Maximum checkpoint files that one merge reads at a time. */
  mergeFilesMaxCount: 64,
  /** Maximum size of a partition's checkpoint manifest. */
  manifestMaxBytes: 1_048_576,
  /**
   * A partition's checkpoint files are merged once they exceed twice its live data plus this. A file
   * may always grow to this size.
   */
  mergeMinBytes: 1_048_576,

  // Memory
  /** Minimum `--max-memory` of a server. */
  memoryMinBytes: 268_435_456,
  /** Minimum `maxMemory` of an embedded database. */
  memoryEmbeddedMinBytes: 16_777_216,
  /** Part of `--max-memory` that is reserved for Node.js, the code and the JavaScript heap. */
  memoryProcessBytes: 209_715_200,
  /** Data can use this fraction of what remains of `--max-memory` after `memoryProcessBytes`. */
  memoryDataRatio: 0.7,
  /**
   * A server rejects new data when its process uses this fraction of the memory limit, or of the
   * machine's memory.
   */
  memoryResidentMaxRatio: 0.9,
  /**
   * An embedded database without `maxMemory` stops growing when its process uses this fraction of
   * the container's or machine's memory.
   */
  memoryHostMaxRatio: 0.8,
  /**
   * A [partition](../operations/memory.md#a-full-partition) rejects new data when its rows use this
   * much memory. A database has one partition by default.
   */
  partitionRowsMaxBytes: 30_064_771_072,

  // Memory (internal)
  /** How often a database with `memory: true` holds its data: in rows, the log and checkpoints. */
  memoryFileCopiesCount: 3,
  /** Resident memory of a server outside the JavaScript heap and buffers: Node.js and its code. */
  memoryRuntimeBytes: 92_274_688,
  /** How often a worker retries finished work that a full disk or memory has refused. */
  fullNodeRetryMs: 500,
  /** How long the library keeps a task whose failure a full disk has refused. */
  refusedFailureWaitMs: 5_000,
  /** The retry delay suggested with MEMORYFULL. */
  memoryRetryAfterMs: 1_000,

  // Backups
  /** A backup that is not read for this long is cancelled, and its files are released. */
  backupStallMaxMs: 60_000,
  /** How long `truba backup` waits for data. The node writes checkpoints before it sends any. */
  backupSilenceMaxMs: 600_000,
  /**
   * If a backup lacks values, `backup verify --json` names up to about this many affected items.
   */
  backupLackingNamesMaxCount: 100_000,

  // Backups (internal)
  /** How many queues or kinds with missing values are printed, and how many items of each. */
  backupLackingShownMaxCount: 20,
  /** A restore into more partitions prints this many names of each kind that lacks a tag. */
  splitShownMaxCount: 20,
  /** Of records it prints only a few examples. */
  splitShownRecordsCount: 5,
  /** One scan of a partition finds the items of this many missing values. */
  backupLackingBatchCount: 500_000,
  /** Maximum file data in one backup record. */
  backupPieceBytes: 262_144,
  /** A backup file is synced each time this much is written. */
  backupSyncEveryBytes: 4_194_304,
  /** Maximum inbox rows in one backup record. A record also ends at `backupPieceBytes`. */
  backupInboxPageMaxCount: 2_000,
  /** Maximum size of a backup record of inbox rows. It fits the largest row, fully escaped. */
  backupInboxPageMaxBytes: 67_108_864,
  /** A backup's pause, relative to its work. Writes keep half their rate, even on two cores. */
  backupPauseRatio: 3,
  /** How often a recovery tries to read a sector before it goes on without it. */
  recoverReadAttemptsCount: 3,
  /** How long it then waits before a last attempt, which shows whether the error has passed. */
  recoverRereadDelayMs: 2_000,
  /** The queues and kinds with damaged items that its report names, unless all are asked for. */
  recoverShownGroupsCount: 20,
  /** The damaged items that it names for each of them. */
  recoverShownItemsCount: 5,
  /** The interval between its lines of progress, if standard error is not a terminal. */
  recoverProgressEveryMs: 2_000,

  // Export and import
  /** Maximum size of a line of an import. */
  exportLineMaxBytes: 134_217_728,

  // Export and import (internal)
  /** An export is written, and an import is read, in pieces of this size. */
  exportChunkBytes: 262_144,
  /** How many records an export reads at once. Each may have a megabyte. */
  exportReadsCount: 32,

  // The archive
  /** Default time between two uploads of the log. */
  archiveEveryMs: 1_000,
  /** Minimum `every` of an archive. */
  archiveEveryMinMs: 10,
  /** Maximum `every` of an archive. */
  archiveEveryMaxMs: 60_000,
  /** Default `keep` of an archive: how far back you can restore. */
  archiveKeepMs: 604_800_000,
  /** Minimum `keep` of an archive. */
  archiveKeepMinMs: 3_600_000,
  /** Maximum `keep` of an archive: 100 years. */
  archiveKeepMaxMs: 3_153_600_000_000,
  /** Default time between two backups of a cluster. */
  archiveBackupEveryMs: 3_600_000,
  /**
   * A new base (full backup) is due when the log written since the last base exceeds both this size
   * and that base's size.
   */
  archiveBaseMinBytes: 268_435_456,
  /** A new base is due after this many uploads of the log. */
  archiveBasePiecesCount: 20_000,
  /** A new base is due when the age of the last one reaches this fraction of `keep`. */
  archiveBaseAgeRatio: 0.5,
  /**
   * With [`restore`](../operations/backup.md#restoring-at-the-start), an idle node writes a
   * heartbeat to its archive this often.
   */
  archiveAliveEveryMs: 10_000,
  /**
   * A node on an empty directory
   * [takes over the archive](../operations/backup.md#restoring-at-the-start) after this long
   * without the previous node's heartbeat.
   */
  archiveSilenceMs: 30_000,
  /** How long a node that has data waits for the archive's store before it starts anyway. */
  archiveStartMaxMs: 2_000,
  /** A request to S3, or a call of `credentials()`, fails after this long without progress. */
  storeSilenceMaxMs: 30_000,
  /**
   * An S3 request of up to 256 KiB is sent again, on a new connection, after this long without a
   * response.
   */
  storeRepeatAfterMs: 2_000,
  /**
   * Replaces `storeSilenceMaxMs` for an archive in a directory, where syncing a file shows no
   * progress.
   */
  storeDiskSilenceMaxMs: 120_000,
  /**
   * S3 credentials are renewed this long before they expire. A credentials file is read this often.
   */
  storeKeysRenewMs: 60_000,
  /** Maximum length of the prefix in an `s3://` URL. S3 allows 1,024 bytes for a whole key. */
  storePrefixMaxBytes: 900,
  /** How long `close` waits for the last uploads to the archive. */
  archiveCloseMaxMs: 5_000,
  /**
   * If a database with an archive is opened without `archive`, it keeps the unarchived log for this
   * long.
   */
  archiveOffMaxMs: 86_400_000,
  /**
   * Maximum log segments that wait for upload. Beyond it they are freed, which leaves a
   * [gap](../operations/backup.md#failures-of-the-archive) in the archive.
   */
  archiveHeldSegmentsMaxCount: 1_000,
  /**
   * Log segments that wait for upload are [freed](../operations/backup.md#failures-of-the-archive)
   * when the disk has space for fewer than this many new ones.
   */
  archiveSpareSegmentsCount: 3,
  /**
   * The status warns when the archive's [lag](../operations/backup.md#monitoring) exceeds its usual
   * value by this much.
   */
  archiveLagMarginMs: 60_000,
  /** The status warns when a problem of the archive has lasted this long. */
  archiveProblemMaxMs: 60_000,

  // The archive (internal)
  /** A piece, or a part of a base, ends with the batch or record that reaches this size. */
  archivePieceBytes: 8_388_608,
  /** A piece up to this size is read, compressed and signed without Node's thread pool. */
  archiveSmallBytes: 1_048_576,
  /** Maximum size of an object, also after decompression. */
  archiveObjectMaxBytes: 67_108_864,
  /** Maximum size of a credentials file. */
  storeKeysFileMaxBytes: 1_048_576,
  /** An idle connection to S3 is closed after this time, before a router forgets it. */
  storeIdleMaxMs: 15_000,
  /** How many calls use an archive's directory at once. */
  storeDiskCallsCount: 2,
  /** The thread that writes to that directory ends after this long without a call. */
  storeThreadIdleMaxMs: 15_000,
  /** An incomplete file in that directory is removed at this age. */
  storeDraftMaxMs: 3_600_000,
  /** The first pause after a failed request. It doubles with each failure. */
  archiveRetryFirstMs: 100,
  /** The longest such pause. */
  archiveRetryMaxMs: 3_000,
  /** How often a start, a base or a restore tries one request. */
  archiveAttemptsMaxCount: 7,
  /** How often a stop does while another process waits for the directory. */
  archiveHandoverAttemptsCount: 3,
  /** The longest pause between the attempts of a stop. */
  archiveCloseRetryMaxMs: 400,
  /** This many failures in a row are logged. */
  archiveWarnAttemptsCount: 3,
  /** The first pause after a failed base. It doubles with each failure. */
  archiveBaseRetryFirstMs: 5_000,
  /** The longest such pause. */
  archiveBaseRetryMaxMs: 900_000,
  /** A short or damaged disk does not wait for a piece that takes longer than this. */
  archiveSlowMs: 2_000,
  /** Before a piece, a writer checks that its base exists, at most this often. */
  archiveCheckEveryMs: 60_000,
  /** How often an empty start checks on the last writer. */
  archiveWatchEveryMs: 1_000,
  /** While a backup is due, a member reads the archive at intervals that double up to this. */
  archiveWatchMaxMs: 60_000,
  /** How many damaged pieces at the end of an archive a writer steps over. */
  archiveDamagedEndMaxCount: 16,
  /** How many of its earlier starts a directory recognizes in pieces. */
  archiveWritersCount: 16,
  /** A directory stores its place after this many pieces, so that a start lists one page. */
  archiveStatePiecesCount: 500,
  /** How many objects are deleted at once. */
  archiveDeletesCount: 4,
  /** How many objects a restore fetches at once. */
  archiveFetchesCount: 16,
  /** It fetches fewer if they would exceed this size together. */
  archiveFetchBytes: 25_165_824,
  /** A replay reads and writes its values in pages of this size. */
  archiveSpoolPageBytes: 65_536,
  /** A replay checkpoints a partition after entries of this size. */
  archiveReplayCheckpointBytes: 67_108_864,
  /** It checkpoints a document after transactions of this size. */
  archiveReplayTailBytes: 2_097_152,
  /** It checkpoints all documents after journal entries of this size. */
  archiveReplayJournalBytes: 33_554_432,
  /** How many damaged objects `backup verify` names. */
  archiveDamageShownMaxCount: 100,
  /** How many of the latest purges and deletions of queues `backup verify --json` lists. */
  archivePurgesMaxCount: 10_000,
  /** How many it lists without `--json`. */
  archivePurgesShownMaxCount: 20,
  /** How soon after `--at` the purge of `restore --purged` must begin. It may then last as long. */
  archivePurgeSearchMs: 600_000,

  // Cluster
  /** Maximum partitions per cluster. Only a restore can change a cluster's partition count. */
  partitionsMaxCount: 1_024,
  /** Maximum replication factor. */
  replicationFactorMax: 7,
  /** If no replication factor is set, it grows with the number of nodes up to this value. */
  replicationFactorUnnamedMax: 3,
  /** Maximum members per cluster, including dead ones. */
  membersMaxCount: 64,
  /** A peer that is silent this long is disconnected and counts as down. */
  peerSilenceMaxMs: 3_000,
  /** A forwarded request gets NOQUORUM if no node serves its partition within this time. */
  hostlessMaxMs: 3_000,
  /** Default `--dead-after`: how long a node is silent before it is considered dead. */
  deadAfterMs: 10_000,
  /**
   * After a node stops or dies, its clients have this long to
   * [reclaim](queues-and-sessions.md#reclaiming) their work.
   */
  reclaimGraceMs: 10_000,
  /** Default `--rebuild-after`: how long a node is silent before its replicas are rebuilt. */
  rebuildAfterMs: 300_000,
  /** Default `--rebalance-after`: how long all nodes must be up before replicas are rebalanced. */
  rebalanceAfterMs: 60_000,
  /** A leader whose disk sync takes longer than this transfers its leadership. */
  leaderSyncMaxMs: 500,
  /** Default time allowed for a graceful shutdown before the process exits anyway. */
  shutdownMaxMs: 10_000,

  // Cluster (internal)
  /** Maximum size of one frame between two nodes. */
  peerFrameMaxBytes: 10_485_760,
  /** Maximum output buffered for a slow peer. Further messages are dropped and resent later. */
  peerOutputMaxBytes: 16_777_216,
  /** Forwarded requests and their responses are split into pieces of at most this size. */
  forwardPieceBytes: 1_048_576,
  /** Maximum unanswered writes that a node forwards per partition. Further writes are queued. */
  forwardWindowBytes: 4_194_304,
  /** Maximum unanswered non-blocking reads forwarded per partition. It bounds buffered replies. */
  forwardQueriesMaxCount: 128,
  /** Delay before forwarding again to a node that was unreachable or rejected the partition. */
  forwardRetryMs: 100,
  /** How long a stopping node waits for its leadership transfers to finish. */
  leadershipTransferMaxMs: 1_000,
  /** How long a stopping node waits for another member to receive its document changes. */
  documentHandOverMaxMs: 2_000,
  /**
   * A stopping member rejects requests this long before closing, so that its clients fail over. It
   * exceeds `clientClusterCheckAfterMs`, so an HTTP client that misses this time asks for the
   * status first, instead of sending a write on a closed connection.
   */
  stopLingerMs: 600,
  /** How long a closing client waits to return tasks that are on their way to a detached worker. */
  lateTasksWaitMs: 1_000,
  /** How long a closing client waits for the responses to the writes that it has sent. */
  clientCloseWaitMs: 1_000,
  /** Maximum delay between attempts to reconnect to a peer. */
  peerRedialMaxMs: 5_000,
  /** Longest pause between attempts to reclaim. A back-off would use up the grace period. */
  reclaimRetryMs: 200,
  /** After sending a checkpoint, a leader keeps its log until the lag stops shrinking this long. */
  catchUpStallMaxMs: 30_000,
  /** Length of a Raft tick, the unit of election timeouts and heartbeat intervals. */
  raftTickMs: 50,
  /** Minimum election timeout in ticks. The actual timeout is random, up to twice this. */
  raftElectionTicks: 10,
  /** Ticks between two Raft heartbeats. */
  raftHeartbeatTicks: 2,
  /**
   * At startup, a sole voter skips a random number of terms up to this. That keeps a node started
   * from an old copy of its data directory from reusing a term.
   */
  raftTermSkipMaxCount: 65_536,
  /** Number of terms whose first position a checkpoint records, so that logs can be compared. */
  checkpointTermsMaxCount: 64,
  /** Maximum size of the entries in one Raft append. A larger entry is sent alone. */
  raftMessageMaxBytes: 1_048_576,
  /** Maximum unacknowledged Raft appends per follower. */
  raftInflightMaxMessages: 256,
  /** Maximum total size of the unacknowledged Raft appends per follower. */
  raftInflightMaxBytes: 8_388_608,
  /**
   * Maximum uncommitted data per partition. Further writes get OVERLOADED. It exceeds
   * `pipelineMaxBytes` plus the largest operation, so that all of a node's accepted writes fit.
   */
  raftUncommittedMaxBytes: 100_663_296,
  /** Maximum size of the committed entries per partition that are queued to be applied. */
  raftApplyingMaxBytes: 8_388_608,
  /** Size of the applied entries per partition that stay cached in memory for followers. */
  raftCacheBytes: 1_048_576,
  /** Maximum size of a log entry. It fits the smallest segment, so every replica can store it. */
  raftEntryMaxBytes: 8_384_512,
  /** Ticks after losing leadership until a write that is still undecided gets UNKNOWNOUTCOME. */
  raftUndecidedMaxTicks: 60,
  /** Consecutive one-second checks that find no leader before waiting operations fail. */
  leaderlessMaxLooks: 3,
  /** How long a node leaves a ready task to consumers on other nodes when it is their turn. */
  popYieldMs: 20,
  /** The retry delay suggested with NOTLEADER. */
  notLeaderRetryAfterMs: 100,
  /** How often a stopping node checks whether its clients have finished the work they hold. */
  finishWorkCheckMs: 10,
  /** How long a stopping node waits for the checkpoint that replaces a damaged file. */
  damageStopMaxMs: 10_000,
  /** How long `close` of an embedded database waits for the workers of other processes. */
  closeGraceMs: 5_000,
  /** How often the owner of a data directory checks that its path still leads to that directory. */
  ownerCheckMs: 1_000,
  /** It also checks after a sync, unless it has done so within this time. */
  ownerSyncCheckMs: 10,
  /** The interval between the heartbeats of a data directory's owner. */
  ownerHeartbeatMs: 5_000,
  /** An owner with no other sign of life loses its directory after this long without a heartbeat. */
  ownerSilenceMs: 20_000,
  /** How long a locked data directory is retried before DATALOCKED. */
  ownerLockRetryMs: 500,
  /** A copy that has replaced a shared directory is opened once it has not changed for this long. */
  sharedAtRestMs: 1_000,
  /** After a command of the shell has handed over a shared directory, it leaves the lock for this long. */
  sharedHandoverMs: 2_000,
  /** How long `close` waits for an owner to confirm that it does not count on this process for the archive. */
  sharedLeaveMaxMs: 5_000,
  /** After a takeover, the other processes have this long to connect before the archive is closed. */
  sharedReconnectMaxMs: 2_000,
  /** An upgrade is finished once only the new version has run for this long. Until then it can be rolled back. */
  upgradeWaitMs: 86_400_000,
  /** The longest pause between attempts to lock a shared directory that nobody serves. */
  sharedLockRetryMaxMs: 2_000,
  /** The pause between those attempts after the archive has refused the directory. */
  sharedRefusedRetryMs: 60_000,
  /** After its timeout, `db.archived()` waits this long for the owner to name the lag. */
  sharedLagAnswerMs: 500,
  /** How long a stop waits for the old owner's stop and the next one's start, before that counts as an absent node. */
  sharedTakeoverMaxMs: 30_000,
  /** A process warns when its shared directory has had no owner for this long. */
  sharedWaitWarnMs: 10_000,
  /** The period in which an embedded node without a logger counts its lines. */
  defaultLogPeriodMs: 60_000,
  /** How often it prints one message in that period. */
  defaultLogRepeatsMaxCount: 3,
  /** How many different warnings, and how many different errors, it prints in that period. */
  defaultLogMessagesMaxCount: 30,
  /** How long Windows may refuse to rename or delete a file that another program has open. */
  busyFileMaxMs: 5_000,

  // PostgreSQL log
  /** Timeout for connecting to one database host. */
  storeConnectMaxMs: 5_000,
  /** A node reconnects if the database is silent this long during a query. */
  storeAnswerMaxMs: 10_000,
  /**
   * The status warns when a push from an SQL transaction has waited this long in the inbox table.
   */
  inboxLateMs: 10_000,

  // PostgreSQL log (internal)
  /** Data appended, and data read, per round trip. At least one entry per partition always fits. */
  databaseExchangeBytes: 4_194_304,
  /** How much a partition's log grows between two checkpoints. */
  databaseCheckpointBytes: 16_777_216,
  /** Checkpoint data stored in one database row. */
  databasePieceBytes: 1_048_576,
  /** A query for values includes those of further partitions until it reaches this size. */
  databaseReadBytes: 2_097_152,
  /** Live values that a node names in one request to delete the dead ones between them. */
  databaseCompactionCount: 2_048,
  /** Largest table that a node vacuums on the connection of its heartbeats. */
  databaseVacuumMaxBytes: 134_217_728,
  /** The same while it cannot vacuum on another connection. */
  databaseVacuumFallbackBytes: 1_073_741_824,
  /** Time after which the connection that vacuums a larger table counts as broken. */
  databaseVacuumMaxMs: 3_600_000,
  /** Maximum time that a checkpoint is deferred for a node that is catching up. */
  databaseHoldBackMaxMs: 600_000,
  /** Polling interval when LISTEN/NOTIFY is unavailable. */
  databasePollMs: 50,
  /** Behind a proxy: how long a new connection waits for its test notification to be sent. */
  databaseProbeSendMaxMs: 2_000,
  /** How long it then waits for the notification to arrive, before it decides to poll. */
  databaseProbeWaitMs: 200,
  /** Maximum delay between attempts to reconnect to the database. */
  databaseRetryMaxMs: 500,
  /** Largest query that a connection sends before it has measured its upload speed. */
  databaseUnmeasuredBytes: 131_072,
  /** How long a dead node stays in the node list. */
  databaseNodeKeptMs: 600_000,
  /** How long a push with `tx` that breaks its definition waits for the settings of its queue. */
  inboxSettingsWaitMs: 3_000,
  /** How long a lookup by key waits for the inbox rows that committed before it. */
  inboxBarrierMaxMs: 5_000,
  /** Maximum inbox rows read per round trip. */
  inboxReadMaxCount: 500,
  /** Maximum inbox payload data read per round trip. At least one row is always read. */
  inboxReadBytes: 1_048_576,
  /** How many row numbers an inbox read looks back, for schemas that list no open transactions. */
  inboxLookBackCount: 1_000,
  /** Maximum interval between full inbox scans. They run every second unless they are slow. */
  inboxSummaryMaxMs: 30_000,
  /** Another node takes over reading the inbox if its first row has not changed for this long. */
  inboxStalledMs: 200,
  /** Maximum pause between two reads of a busy inbox. */
  inboxGatherMaxMs: 10,
  /** How long SQL pushes skip NOTIFY after an inbox read has found several rows. */
  inboxQuietMs: 25,
  /** Maximum targets with rejected inbox rows that the status lists. */
  inboxShownTargetsMaxCount: 20,
  /** Maximum length of the error stored with a rejected inbox row. */
  inboxErrorMaxBytes: 500,

  // Configuration
  /** Maximum size of a configuration file. */
  configurationMaxBytes: 65_536,
  /** Maximum length of a cluster name or node name. */
  nameMaxBytes: 64,
  /** Maximum length of a path in an option. */
  pathMaxBytes: 4_096,
  /** Maximum access tokens in a configuration. */
  tokensMaxCount: 256,
  /** Maximum size of a certificate, key or CA file. */
  certificateMaxBytes: 1_048_576,
  /** Maximum allowed HTTP origins in a configuration. */
  originsMaxCount: 64,
  /** Maximum `--wait-for-data`: how long a node can wait for a locked data directory. */
  dataWaitMaxMs: 86_400_000,
  /** Highest configurable shutdown timeout. */
  shutdownOptionMaxSeconds: 3_600,
} as const;
