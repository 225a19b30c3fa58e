/**
 * Every limit of P8, units in the names. `docs/reference/limits.md` is made from this file.
 */
export const limits = {
  // Requests
  /** Largest value of a record. */
  valueMaxBytes: 1_048_576,
  /** Longest key of a record. */
  recordKeyMaxBytes: 512,
  /** Longest `{tag}` of a session or before a case-insensitive UUID, without the braces. */
  tagMaxBytes: 64,
  /** Longest request id. */
  requestIdMaxBytes: 64,
  /** Largest expiry of a record: 100 years. */
  expiryMaxSeconds: 3_155_760_000,
  /** Operations of one atomic group. */
  groupMaxOperations: 1_024,
  /** Largest COUNT of SCAN. */
  scanMaxCount: 10_000,
  /** Keys in the answer of KEYS. */
  keysMaxCount: 100_000,

  // Queues
  /** Longest name of a queue. */
  queueNameMaxBytes: 255,
  /** Queues of one partition. */
  queuesMaxCount: 65_536,
  /** Greatest size that a queue may be given. */
  queueSizeMaxCount: 2_147_483_647,
  /** Priorities of a queue of type range. */
  priorityRangeMaxCount: 65_536,
  /** Shortest lease. */
  leaseMinMs: 100,
  /** Longest lease: twelve hours. */
  leaseMaxMs: 43_200_000,
  /** Lease of a queue unless it says otherwise. */
  leaseDefaultMs: 30_000,
  /** Deliveries of a task unless its queue says otherwise. */
  deliveriesDefaultCount: 20,
  /** Most deliveries that a queue may ask for. */
  deliveriesMaxCount: 1_000_000,
  /** Longest delay of a task or a session: ten years. */
  delayMaxMs: 315_576_000_000,
  /** Longest dedup id. */
  dedupIdMaxBytes: 128,
  /** How long a dedup id is remembered unless its queue says otherwise. */
  dedupDefaultMs: 300_000,
  /** How long a dedup id may be remembered: a week. */
  dedupMaxMs: 604_800_000,
  /** Tasks of one bulk push. */
  pushMaxCount: 5_000,
  /** Payloads of one bulk push. */
  pushMaxBytes: 4_194_304,
  /** Longest name of a group of tasks. */
  taskGroupMaxBytes: 128,
  /** Groups of one queue that have tasks; over it a push with a group is QUEUEFULL. */
  taskGroupsMaxCount: 2_000_000,
  /** Longest progress of a task. */
  progressMaxBytes: 1_024,
  /** Failures that are kept with a task: the last ones. */
  failuresKeptCount: 10,
  /** Highest rate of a queue, in deliveries for each period. */
  rateMaxCount: 1_000_000,
  /** How long a result is kept unless its queue says otherwise. */
  keepDefaultMs: 3_600_000,
  /** How long events and results may be kept, and the longest period of a rate: 30 days. */
  keepMaxMs: 2_592_000_000,
  /** Events that one queue keeps; over it the oldest goes. */
  keptEventsMaxCount: 1_000_000,
  /** Tasks or sessions in one pop, take or acknowledgement. */
  takeMaxCount: 1_024,
  /** Payloads of one pop; its first task comes at any size. */
  takeMaxBytes: 4_194_304,
  /** How long a pop or take may wait. */
  waitMaxMs: 60_000,
  /** Subscriptions of one connection. */
  connectionSubscriptionsMaxCount: 1_024,
  /** Results of runs that one connection awaits. They do not count as its subscriptions. */
  connectionResultsMaxCount: 65_536,
  /** Waiters (pops, takes, subscriptions) of one node; over it OVERLOADED. */
  waitersMaxCount: 100_000,
  /** Streams of events on one shared connection (`/v1/streams`). */
  sharedStreamsMaxCount: 1_024,
  /** Tasks that one subscription may have at one time. */
  creditMaxCount: 10_000,
  /** Rows that one operation drops, revives or gives back; a request with more takes several. */
  sweepMaxRows: 1_024,
  /** Tasks, queues or sessions in one answer that lists them. */
  listMaxCount: 1_000,

  // Sessions
  /** Kinds of sessions in a configuration. */
  kindsMaxCount: 256,
  /** Longest name of a kind. */
  kindNameMaxBytes: 64,
  /** Records of one session. */
  sessionRecordsMaxCount: 4_096,
  /** Bytes of all records of a session unless its kind says otherwise. */
  sessionDefaultBytes: 1_048_576,
  /** Most bytes of all records of a session that a kind may allow. */
  sessionMaxBytes: 16_777_216,
  /** Repeats of a session unless its kind says otherwise. */
  repeatsDefaultCount: 20,
  /** Delay of a stored session unless its kind says otherwise. */
  repeatDelayDefaultMs: 5_000,
  /** Random spread of that delay unless its kind says otherwise. */
  repeatSpreadDefaultMs: 1_000,
  /** Silence after which an active session counts as hung unless its kind says otherwise. */
  silenceDefaultMs: 30_000,
  /** Shortest silence that a kind may ask for. */
  silenceMinMs: 1_000,

  // Workflows
  /** Longest id of a run. Without a `{tag}` it is its own tag, and has that limit. */
  runIdMaxBytes: 200,
  /** Longest name of a step, a child or a signal. */
  callNameMaxBytes: 100,
  /** Highest version of a workflow. */
  workflowVersionMax: 1_000_000_000,
  /** Largest input, result or signal of a run, and result of a step, as JSON. */
  runValueMaxBytes: 1_000_000,
  /** Records of one history. */
  historyRecordsMaxCount: 4_096,
  /** Bytes of one history unless its workflow says otherwise. */
  historyDefaultBytes: 4_194_304,
  /** Most bytes of one history that a workflow may allow. */
  historyMaxBytes: 14_680_064,
  /** Further bytes of a history, for its failure, cancel and undos. */
  historyReserveBytes: 2_097_152,
  /** Further records of a history, for the same. */
  historyReserveCount: 8_192,
  /** Bytes of finished histories that a partition keeps for one workflow, by default. */
  historiesKeepDefaultBytes: 4_194_304,
  /** How long the id and result of a finished run are kept, by default: a day. */
  runKeepDefaultMs: 86_400_000,
  /** Unused signals of one run. */
  runSignalsMaxCount: 1_024,
  /** Bytes of their values. */
  runSignalsMaxBytes: 4_194_304,
  /** Attempts of a step unless it says otherwise. */
  stepAttemptsDefaultCount: 10,
  /** Most attempts that a step may ask for. */
  stepAttemptsMaxCount: 1_000,
  /** Runs that a worker holds at one time, by default. */
  runsDefaultCount: 16,
  /** How often a worker asks for the signals of a run that it holds, in case a notice was lost. */
  runCheckMs: 10_000,
  /** Longest delay of a run that a worker gave back because its version is too high. */
  runVersionDelayMaxMs: 10_000,
  /** Longest name of a receipt for `ctx.atomic`. */
  receiptMaxBytes: 255,
  /** How long after its worker's last turn a group with a receipt is accepted: an hour. */
  receiptWindowMs: 3_600_000,
  /** Longest reason of a failure; the rest is cut off. */
  reasonMaxBytes: 1_024,

  // Handlers over HTTP
  /** Time for one request to a handler unless its settings say otherwise. */
  handlerTimeoutDefaultMs: 30_000,
  /** Longest `timeout` of a handler, and longest Retry-After that is heeded. */
  handlerWaitMaxMs: 3_600_000,
  /** Deliveries that a node runs at once for one handler unless its settings say otherwise. */
  handlerSlotsDefaultCount: 16,
  /** Largest `concurrency` of a handler. */
  handlerSlotsMaxCount: 1_024,
  /** Longest answer of a handler: the largest record with every byte escaped. */
  handlerAnswerMaxBytes: 8_388_608,
  /** The back-off after failed deliveries doubles up to this, unless `delay` is longer. */
  handlerBackoffMaxMs: 300_000,
  /** Requests in a row that find a handler down before its breaker opens. A refusal opens it. */
  breakerFailuresCount: 5,
  /** Pause before the first probe of a handler that is down. */
  probeMinMs: 250,
  /** Longest pause between two probes. */
  probeMaxMs: 5_000,
  /** How long the node searches for fresh work to probe with. */
  probeSearchMs: 250,
  /** Tasks or sessions that it takes for that search, at most. */
  probeSearchMaxCount: 64,
  /** Failed tasks or sessions that a node remembers for one handler. */
  breakerMemoryMaxCount: 10_000,
  /** A warning is logged if a handler still runs so long after its timeout. */
  timeoutGraceMs: 1_000,

  // Schedules
  /** Schedules of one partition. */
  schedulesMaxCount: 10_000,
  /** Payload of a schedule. */
  schedulePayloadMaxBytes: 65_536,
  /** Characters of a schedule's pattern, of its time zone and of its placeholder. */
  scheduleTextMaxCount: 512,
  /** Failing schedules that the status names; the others are only counted. */
  schedulesShownMaxCount: 20,
  /** With catch-up `none`, a due time still fires if it is no later than this. */
  scheduleGraceMs: 10_000,
  /** First wait before a refused firing is tried again. */
  scheduleRetryMinMs: 1_000,
  /** Longest such wait. */
  scheduleRetryMaxMs: 60_000,

  // Documents
  /** Longest name of a source of documents, in UTF-8. */
  documentSourceMaxBytes: 128,
  /** Longest name of a document. */
  documentNameMaxBytes: 128,
  /** Documents of one node; over it OVERLOADED. */
  documentsMaxCount: 10_000,
  /** Largest document, as canonical text; an operation beyond it fails on all nodes alike. */
  documentMaxBytes: 16_777_216,
  /** Largest patch. */
  documentPatchMaxBytes: 1_048_576,
  /** Operations of one patch. */
  documentPatchMaxOperations: 10_000,
  /** Up to this size the answer to a change has the document's hash. */
  documentHashedMaxBytes: 262_144,
  /** How deep a document may nest. */
  documentDepthMaxCount: 256,
  /** Undoable transactions of one document; an arrival before them forces a fresh fold. */
  documentTailMaxCount: 200_000,
  /** Operations in one change sent to watchers; a longer change becomes a snapshot. */
  documentChangeMaxOperations: 1_000,
  /** Idle time after which a document leaves memory. */
  documentIdleMs: 60_000,
  /** How often nodes tell each other their clocks. */
  documentHeartbeatMs: 1_000,
  /** Silence after which the link to a Truba node is closed. */
  documentLinkSilenceMs: 10_000,
  /** Unread output of one link; over it sending pauses. */
  documentLinkBufferMaxBytes: 1_048_576,
  /** Transactions in one message between Truba nodes; the first goes at any size. */
  documentBatchMaxBytes: 262_144,
  /** Longest message that a node reads from another one; a longer one closes the link. */
  documentMessageMaxBytes: 8_388_608,
  /** Longest message that a plain peer reads; a longer one is not sent to it. */
  documentPlainMaxBytes: 32_768,
  /** Watchers of all documents of one node; over it OVERLOADED. */
  documentWatchersMaxCount: 1_000,
  /** Links of one node. */
  documentLinksMaxCount: 256,
  /** Truba nodes that a node knows as members of its documents. */
  documentNodesMaxCount: 1_024,
  /** How far the logged ceiling is ahead of the clock; after a restart, stamps begin there. */
  documentClockReserveMs: 5_000,
  /** After a start, how long changes of documents wait for the reports of all members. */
  documentFirstReportsMs: 2_000,
  /** How long readiness waits for a member's documents without a link, or without progress. */
  documentCatchUpStallMs: 10_000,
  /** Shortest pause before a node redials a peer. */
  documentRedialMinMs: 250,
  /** Longest pause before a node redials a peer. */
  documentRedialMaxMs: 30_000,
  /** Transactions in one page of a document's history. */
  documentHistoryMaxCount: 1_000,
  /** Idempotency keys of changes of documents that a node remembers; over it OVERLOADED. */
  documentKeysMaxCount: 500_000,
  /** Transactions of one source buffered after a gap; more are dropped and requested again. */
  documentGapMaxCount: 10_000,

  // Protocol
  /** Arguments of one RESP command. */
  respArgumentsMaxCount: 32_768,
  /** Longest RESP command; a longer one is skipped and refused. */
  respCommandMaxBytes: 8_388_608,
  /** Longest RESP argument: a value plus slack, so that the command itself refuses a near miss. */
  respArgumentMaxBytes: 1_114_112,
  /** Longest RESP bulk that is skipped; a longer one closes the connection. */
  respSkipMaxBytes: 536_870_912,
  /** Longest inline RESP command. */
  respInlineMaxBytes: 65_536,
  /** How deep the aggregates of a RESP reply may nest. */
  respReplyMaxDepth: 32,
  /** From this size on, a value in an answer is kept as a separate buffer. */
  respAnswerTextMaxBytes: 16_384,
  /** Longest line of the line protocol: a value with its command and key. */
  lineMaxBytes: 1_049_600,
  /** Bytes within which a connection's protocol is detected. */
  firstBytesMaxBytes: 1_024,

  // Connections
  /** File descriptors reserved for the log, checkpoints and merges. */
  ownFilesMaxCount: 128,
  /** Client connections, within 3/4 of the unreserved descriptors; over it MAXCONNECTIONS. */
  connectionsMaxCount: 12_000,
  /** Unanswered requests of one connection; over it the connection is not read. */
  connectionPendingMaxCount: 16_384,
  /** Unread answers of one client; over it the connection is not read. */
  connectionOutputPauseBytes: 1_048_576,
  /** Values in the answer to a read of several records; over it the command is refused. */
  answerMaxBytes: 33_554_432,
  /** Values that one connection's pipelined reads fetch from other nodes at once. */
  recordQueryMaxBytes: 2_097_152,
  /** Keys that those reads ask for at once, unless one command has more. */
  recordQueryMaxKeys: 1_024,
  /** Unread answers of one client; over it the connection is closed. */
  connectionOutputMaxBytes: 67_108_864,
  /** Unread answers of all clients on all ports; over it slow readers are sent nothing more. */
  unreadAnswersMaxBytes: 268_435_456,
  /** How long a client may read nothing while others wait for that memory; then it is closed. */
  unreadStallMaxMs: 5_000,
  /** Partial requests and MULTI queues of all connections; over it the last sender is closed. */
  requestsHeldMaxBytes: 268_435_456,
  /** How long a started request may take to arrive whole. */
  requestArrivalMaxMs: 60_000,
  /** Longest name of a connection, and longest name or version of its library. */
  clientNameMaxBytes: 256,
  /** Failed attempts of one connection to authenticate; after them it is closed. */
  authenticationFailuresMaxCount: 8,
  /** Delay of the answer to a failed attempt, times the connection's failures so far. */
  authenticationFailureDelayMs: 200,
  /** How long a connection may stay without having authenticated, where a token is wanted. */
  authenticationMaxMs: 30_000,
  /** Requests that a connection may send before it has authenticated; after them it is closed. */
  unauthenticatedMaxRequests: 64,
  /** Partial request of an unauthenticated connection; over it the connection is closed. */
  unauthenticatedHeldMaxBytes: 16_384,
  /** How long a TLS handshake may take. */
  tlsHandshakeMaxMs: 10_000,
  /** Commands queued by MULTI. */
  multiMaxBytes: 4_194_304,

  // The client
  /** Requests of one client that have no answer yet; over it OVERLOADED. */
  clientPendingMaxCount: 65_536,
  /** Writes of one client in flight; further writes wait. */
  clientWritesMaxCount: 16_384,
  /** Unsent requests of one client; over it OVERLOADED. */
  clientPendingMaxBytes: 67_108_864,
  /** Unread changes of a document's subscription; over it a snapshot replaces them. */
  clientDocumentPendingMaxCount: 1_024,
  /** Approximate size of those changes. */
  clientDocumentPendingMaxBytes: 16_777_216,
  /** How long a client tries a request again unless its option says otherwise. */
  clientTimeoutMs: 30_000,
  /** A client's pause before its second attempt; it doubles for each later attempt. */
  clientRetryMinMs: 20,
  /** A client's longest pause between two attempts. */
  clientRetryMaxMs: 2_000,
  /** How long one attempt to reach a node may take. */
  clientConnectMaxMs: 5_000,
  /** After so long without an answer, an HTTP client of a cluster checks the node's cluster id. */
  clientClusterCheckAfterMs: 500,
  /** Silence after which a client pings its node; after twice as long the connection is lost. */
  clientSilenceMs: 5_000,

  // HTTP
  /** HTTP connections, within 1/4 of the unreserved descriptors; over it MAXCONNECTIONS. */
  httpConnectionsMaxCount: 4_096,
  /** Request line and headers of one request. */
  httpHeadersMaxBytes: 16_384,
  /** JSON body of one request. */
  httpBodyMaxBytes: 8_388_608,
  /** How long the headers of a request may take to arrive. */
  httpHeadersArrivalMaxMs: 20_000,
  /** Unanswered requests of one connection; over it the connection is not read. */
  httpPipelinedMaxCount: 64,
  /** How often slow requests are looked for. */
  httpSlowCheckEveryMs: 5_000,
  /** Silence after which TCP probes the other end of a connection. */
  tcpKeepAliveMs: 60_000,
  /** How long a connection may stay without a request. */
  httpKeepAliveMs: 75_000,
  /** How often a stream of events sends a keep-alive, for proxies. */
  eventKeepAliveMs: 15_000,
  /** How long the client of a stream of events may read nothing; then the stream is closed. */
  eventStallMaxMs: 60_000,
  /** Tasks or sessions that a stream of events prefetches for its client. */
  eventWindowCount: 32,
  /** Queues listed singly in metrics and in the status; the others count only in the sums. */
  queuesShownMaxCount: 200,
  /** How long status waits for partitions on other nodes, before it reports without them. */
  statusWaitMaxMs: 1_000,
  /** A queue is unattended when its tasks were ready for so long, and no worker has held one. */
  unattendedAfterMs: 30_000,
  /** Queues that a search may skip. A partition's ranking must fit into one peer frame. */
  queueSearchOffsetMaxCount: 30_000,
  /** Length of one interval of `/v1/activity`. */
  activityIntervalMs: 10_000,
  /** Intervals that `/v1/activity` keeps: one hour. */
  activityIntervalsCount: 360,

  // Pipeline
  /** A batch is sealed when it holds this much. */
  batchMaxBytes: 1_048_576,
  /** A batch is sealed when it holds so many. */
  batchMaxOperations: 8_192,
  /** Uncommitted bytes of a node; over it writing connections are not read, and callers wait. */
  pipelineMaxBytes: 67_108_864,
  /** Uncommitted operations of a node, with the same effect. */
  pipelineMaxOperations: 262_144,
  /** The wait that OVERLOADED advises. */
  overloadedRetryAfterMs: 50,
  /** An apply turn yields after this; with a slice of background work it takes 5 ms. */
  applyTurnMaxMs: 3,
  /** How long a node gathers for one sync while writes keep coming. */
  turnPatienceMs: 1,
  /** Rows one `due` operation handles. */
  dueMaxRows: 1_024,
  /** Operations of a partition between two digests. */
  digestEveryOperations: 65_536,
  /** While log time is ahead of the wall clock it goes slower by this part. */
  logTimeSlewRatio: 1 / 16,
  /** An unexpected advance of log time beyond this counts as a jump. */
  logTimeJumpMs: 1_000,
  /** Pause of all deadlines after a jump of log time, so that timely requests are read first. */
  logTimeRestMs: 100,
  /** How often log time is written into a log with deadlines while the wall clock is behind it. */
  logTimeNoteMs: 60_000,

  // Once
  /** How long a request id is known, whatever the clocks do meanwhile. */
  onceWindowMs: 600_000,
  /** Default memory of one node for request ids; over it new ids wait. */
  requestIdsBytes: 536_870_912,
  /** Least memory for request ids that the option may ask for. */
  requestIdsMinBytes: 1_048_576,
  /** Most memory for request ids that the option may ask for. */
  requestIdsMaxBytes: 68_719_476_736,
  /** How long that memory may stay full before requests with a new id get OVERLOADED. */
  requestIdWaitMaxMs: 5_000,
  /** The wait that OVERLOADED advises then. */
  requestIdRetryAfterMs: 1_000,
  /** Largest answer that is remembered; beyond it a repeat gets REQUESTDONE. */
  requestAnswerMaxBytes: 4_096,
  /** How far a request id's time may be ahead of log time. */
  requestAheadMaxMs: 60_000,

  // Log
  /** Size of a log segment unless the option says otherwise. */
  walSegmentBytes: 67_108_864,
  /** Smallest log segment that the option may ask for. */
  walSegmentMinBytes: 16_777_216,
  /** Live segments of the log, the open one included, that start a round of checkpoints. */
  checkpointSegmentsCount: 3,
  /** A round that would mostly write overwritten rows waits, at most for so many segments. */
  checkpointSegmentsMaxCount: 8,
  /** A log that has begun no segment for so long keeps only two spare ones. */
  walIdleAfterMs: 300_000,
  /** Largest log segment that the option may ask for. */
  walSegmentMaxBytes: 1_073_741_824,
  /** Bytes of one sync; a turn with more takes several. */
  walBatchMaxBytes: 8_388_608,
  /** Disk space kept free, besides the log's next segment, for operations that make room. */
  diskReserveBytes: 268_435_456,
  /** The largest part of a small disk that this reserve takes. */
  diskReserveMaxRatio: 1 / 8,
  /** On a disk below this size, log segments default to `walSegmentMinBytes`. */
  smallDiskBytes: 4_294_967_296,
  /** How often free disk space is looked at. */
  diskCheckEveryMs: 1_000,
  /** A synchronous fdatasync slower than this on average moves to the thread pool. */
  walSyncSlowMs: 2,
  /** A pooled fdatasync faster than this on average comes back. */
  walSyncFastMs: 0.7,
  /** After so long in the thread pool, one such fdatasync is enough. */
  walSyncRetryMs: 250,
  /** A write and fdatasync that took so long was a stall. */
  walSyncStallMs: 100,
  /** How long after a stall syncs stay in the thread pool. */
  walSyncWaryMs: 10_000,
  /** Time with pending batches but no commit before the emergency stop. */
  confirmSilenceMaxMs: 60_000,

  // State
  /** Event loop time that a checkpoint or a merge takes at once. */
  backgroundSliceMs: 2,
  /** Rows, with their headers, in one block of a run. */
  runBlockBytes: 65_536,
  /** One write of a run file. */
  runWriteBytes: 1_048_576,
  /** One read of a run file; a run that is read takes two such buffers. */
  runReadBytes: 524_288,
  /** A run is synced whenever so much was written, so that no sync of it is long. */
  runSyncEveryBytes: 2_097_152,
  /** Deltas of a partition before small ones are merged among themselves. */
  deltasMaxCount: 16,
  /** After a delta of this size, twice as many deltas are allowed. */
  deltaLargeBytes: 8_388_608,
  /** Runs that one merge reads at once. */
  mergeRunsMaxCount: 64,
  /** Longest manifest of a partition's runs. */
  manifestMaxBytes: 1_048_576,
  /** Disk space of a partition's runs before a merge is considered. */
  mergeMinBytes: 1_048_576,

  // Memory
  /** Lowest `--max-memory` of a server. */
  memoryMinBytes: 268_435_456,
  /** Lowest `maxMemory` of an embedded database. */
  memoryEmbeddedMinBytes: 16_777_216,
  /** The part of `--max-memory` for Node.js, the code and the heap. */
  memoryProcessBytes: 184_549_376,
  /** The share of the rest that data may use. */
  memoryDataRatio: 0.7,
  /** The share of the limit, or of the machine, from which a process takes no new data. */
  memoryResidentMaxRatio: 0.9,
  /** The `retryAfterMs` of MEMORYFULL. */
  memoryRetryAfterMs: 1_000,

  // Backups
  /** Bytes of a file in one record of a backup. */
  backupPieceBytes: 262_144,
  /** Rows of the inbox in one record of a backup. It ends with the row that fills a piece. */
  backupInboxPageMaxCount: 2_000,
  /** One such record: a row of the size of a log entry fits, however its text is escaped. */
  backupInboxPageMaxBytes: 67_108_864,
  /** While its node applies writes, a backup pauses after so long. */
  backupSliceMs: 10,
  /** The length of that pause. Writes then keep half of their rate, even on two cores. */
  backupPauseMs: 30,
  /** A backup that is not read for so long is cancelled, and its files are unpinned. */
  backupStallMaxMs: 60_000,
  /** Longest wait of `truba backup` for a node's next bytes; the first follow a checkpoint. */
  backupSilenceMaxMs: 600_000,

  // Cluster
  /** Partitions of a cluster. Only a restore changes their count. */
  partitionsMaxCount: 1_024,
  /** Highest replication factor. */
  replicationFactorMax: 7,
  /** The default replication factor grows with the nodes up to this. */
  replicationFactorUnnamedMax: 3,
  /** Members of a cluster, dead ones included. */
  membersMaxCount: 64,
  /** One frame between two nodes. */
  peerFrameMaxBytes: 10_485_760,
  /** Bytes that wait for a node that reads slowly; further messages are dropped and sent again. */
  peerOutputMaxBytes: 16_777_216,
  /** Silence after which the link to a node ends, and the node counts as down. */
  peerSilenceMaxMs: 3_000,
  /** The messages between a gateway and a host travel in pieces of at most this size. */
  forwardPieceBytes: 1_048_576,
  /** Unanswered writes that a gateway sends to the host of one partition; further ones gather. */
  forwardWindowBytes: 4_194_304,
  /** The same for queries that do not wait. It bounds the answers that a host buffers. */
  forwardQueriesMaxCount: 128,
  /** Pause before a gateway asks a node again that has refused a route, or was not reached. */
  forwardRetryMs: 100,
  /** Forwarded requests wait this long for a host, and then get NOQUORUM. */
  hostlessMaxMs: 3_000,
  /** Longest wait of a stopping node for the transfer of its leadership. */
  leadershipTransferMaxMs: 1_000,
  /** A stopping node waits this long for another member to receive its document changes. */
  documentHandOverMaxMs: 2_000,
  /** A stopping member refuses requests this long, so that its clients move before it closes. */
  stopLingerMs: 300,
  /** Longest pause between two attempts to reach a node. */
  peerRedialMaxMs: 5_000,
  /** Default `--dead-after`: silence after which a node's leases and sessions return. */
  deadAfterMs: 10_000,
  /** Default `--rebuild-after`: silence after which a node's replicas are rebuilt on others. */
  rebuildAfterMs: 300_000,
  /** Default `--rebalance-after`: how long all nodes must be up before replicas are evened out. */
  rebalanceAfterMs: 60_000,
  /** A leader whose sync takes longer hands the lead over. */
  leaderSyncMaxMs: 500,
  /** Segments of the log that a leader keeps while it sends a checkpoint. */
  transferSegmentsMaxCount: 16,
  /** One tick of Raft, the unit of election timeouts and heartbeats. */
  raftTickMs: 50,
  /** Least ticks without a leader before a replica campaigns; at random up to twice as many. */
  raftElectionTicks: 10,
  /** Ticks between two heartbeats. */
  raftHeartbeatTicks: 2,
  /**
   * The only voter skips up to this many terms at its start, at random. So a node that is started
   * from an old copy of its folder does not use a term for the second time.
   */
  raftTermSkipMaxCount: 65_536,
  /** Terms whose first entries a checkpoint records, so that a replica can compare its log. */
  checkpointTermsMaxCount: 64,
  /** Entries in one append to another replica; a larger entry goes alone. */
  raftMessageMaxBytes: 1_048_576,
  /** Unanswered appends to one replica. */
  raftInflightMaxMessages: 256,
  /** Bytes of the unanswered appends to one replica. */
  raftInflightMaxBytes: 8_388_608,
  /**
   * Uncommitted bytes of one group; over it OVERLOADED. It exceeds `pipelineMaxBytes` plus the
   * largest operation, so that all of a node's accepted writes fit.
   */
  raftUncommittedMaxBytes: 100_663_296,
  /** Committed entries of one group that wait to be applied. */
  raftApplyingMaxBytes: 8_388_608,
  /** Durable and applied entries of one group that stay in memory for other replicas. */
  raftCacheBytes: 1_048_576,
  /** Largest batch of a group. It fits the smallest log segment, and so every replica. */
  raftEntryMaxBytes: 8_384_512,
  /** After so many ticks without leading, a write that is not decided has an unknown outcome. */
  raftUndecidedMaxTicks: 60,
  /** Checks in a row, one a second, that find no leader before operations stop waiting. */
  leaderlessMaxLooks: 3,
  /** How long a node leaves a ready task to the waiters of other nodes, when it is their turn. */
  popYieldMs: 20,
  /** The wait that NOTLEADER advises. */
  notLeaderRetryAfterMs: 100,
  /** How long a stop may take before the process ends anyway. */
  shutdownMaxMs: 10_000,
  /** How often a stopping node checks whether its holders have settled their work. */
  finishWorkCheckMs: 10,

  // A log in PostgreSQL
  /** Bytes that one round trip appends, and that it reads; at least one entry of each log. */
  storeExchangeBytes: 4_194_304,
  /** Growth of a partition's log between two checkpoints. */
  storeCheckpointBytes: 16_777_216,
  /** One row of a checkpoint in the database. */
  storePieceBytes: 1_048_576,
  /** Largest table that a node vacuums after a checkpoint; its heartbeats wait meanwhile. */
  storeVacuumMaxBytes: 1_073_741_824,
  /** Longest delay of a checkpoint for a node that is catching up. */
  storeHoldBackMaxMs: 600_000,
  /** Between two polls, where notifications do not arrive. */
  storePollMs: 50,
  /** Longest pause between two attempts to reach the database. */
  storeRetryMaxMs: 500,
  /** Longest wait for a connection to one host. */
  storeConnectMaxMs: 5_000,
  /** Longest silence of the database during a query; then the node connects anew. */
  storeAnswerMaxMs: 10_000,
  /** Largest query that a connection sends before it has measured the speed of its line. */
  storeUnmeasuredBytes: 131_072,
  /** How long a dead node stays in the list of nodes. */
  storeNodeKeptMs: 600_000,
  /** Rows of the inbox that one round trip reads. */
  inboxReadMaxCount: 500,
  /** Their payloads; at least one row is read. */
  inboxReadBytes: 1_048_576,
  /** A row that commits after so many later ones is found by the next summary, not at once. */
  inboxLookBackCount: 1_000,
  /** Longest pause between two summaries of the inbox. Only slow ones are over a second apart. */
  inboxSummaryMaxMs: 30_000,
  /** A node takes over when the first row of the inbox has not moved for so long. */
  inboxStalledMs: 200,
  /** Longest pause between two reads of a busy inbox. */
  inboxGatherMaxMs: 10,
  /** How long pushes send no notifications after a read has found several rows. */
  inboxQuietMs: 25,
  /** The status warns when a row has waited for so long. */
  inboxLateMs: 10_000,
  /** Targets with refused rows that the status lists. */
  inboxShownTargetsMaxCount: 20,
  /** The error that a refused row keeps. */
  inboxErrorMaxBytes: 500,

  // Configuration
  /** Largest configuration file. */
  configurationMaxBytes: 65_536,
  /** Longest name of a cluster or of a node. */
  nameMaxBytes: 64,
  /** Longest path that an option may name. */
  pathMaxBytes: 4_096,
  /** Tokens in a configuration. */
  tokensMaxCount: 256,
  /** Largest certificate, key or list of authorities. */
  certificateMaxBytes: 1_048_576,
  /** Origins of pages that the configuration may allow. */
  originsMaxCount: 64,
  /** Longest wait for a data directory that the option may ask for. */
  dataWaitMaxMs: 86_400_000,
  /** Longest stop that the option may allow. */
  shutdownOptionMaxSeconds: 3_600,
} as const;
