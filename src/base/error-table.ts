/**
 * Every error that a caller can receive. Codes are stable, so clients can branch on them; messages
 * may be reworded. `docs/reference/errors.md` is generated from this table.
 */

export interface ErrorKind {
  /** HTTP status (RFC 9110). */
  readonly status: number;
  /** Whether the request had no effect, and may succeed if it is retried unchanged. */
  readonly retryable: boolean;
  /** Cause and remedy. Its first clause is also the `title` of an HTTP error response. */
  readonly meaning: string;
}

export const errorKinds = {
  // Requests
  ERR: {
    status: 400,
    retryable: false,
    meaning: "The command is unknown, incomplete or malformed. Correct the request.",
  },
  BADKEY: {
    status: 400,
    retryable: false,
    meaning:
      "The key is invalid. A key has 1 to 512 bytes. The line protocol and the REPL require a version 4 UUID (RFC 9562), optionally preceded by a {tag}.",
  },
  BADVALUE: {
    status: 400,
    retryable: false,
    meaning:
      "An argument is malformed or out of range. The message names the argument, its value and the limit.",
  },
  TOOLARGE: {
    status: 413,
    retryable: false,
    meaning: "A value, request or atomic group exceeds its size limit. Nothing was changed.",
  },
  CROSSSLOT: {
    status: 400,
    retryable: false,
    meaning:
      "The keys of an atomic group belong to different partitions. Give them the same {tag}, or use a database with one partition, which is the default unless it is spread.",
  },
  EXECABORT: {
    status: 409,
    retryable: false,
    meaning: "The atomic group was not applied. The message describes the first failure.",
  },
  NOTSUPPORTED: {
    status: 501,
    retryable: false,
    meaning:
      "This node does not support the protocol or option. If a process runs an older version, the message names it.",
  },
  // Conditions
  EXISTS: {
    status: 409,
    retryable: false,
    meaning:
      "The item already exists. For a record, NX was given. For a task, another task has its key. For a run, its id is in use with a different input. For a schedule, its last firing is unfinished. For a session kind, another kind has its number.",
  },
  NOTFOUND: {
    status: 404,
    retryable: false,
    meaning: "The record does not exist.",
  },
  VERSIONCONFLICT: {
    status: 409,
    retryable: false,
    meaning: "The record's version does not match IFVERSION. Read the record again, then retry.",
  },
  // Queues
  BADQUEUENAME: {
    status: 400,
    retryable: false,
    meaning:
      "The queue name is invalid. It must be 1 to 255 printable ASCII characters (codes 33 to 126).",
  },
  NOQUEUE: {
    status: 404,
    retryable: false,
    meaning:
      "The queue does not exist. Create it first; only the queue `default` is created automatically.",
  },
  QUEUEEXISTS: {
    status: 409,
    retryable: false,
    meaning:
      "A queue with this name already exists. With IFABSENT, you get this error only if the existing queue lacks some requested priorities, or delivers them in another order. To add priorities, alter the queue.",
  },
  BADPRIORITYRANGE: {
    status: 400,
    retryable: false,
    meaning:
      "The priority range is invalid. Give both a minimum and a maximum, with the minimum not above the maximum. A queue of type `range` is limited to `priorityRangeMaxCount` priorities, and type `fifo` allows no range. When you alter a queue, you cannot remove priorities or reverse their order.",
  },
  BADMAXSIZE: {
    status: 400,
    retryable: false,
    meaning: "The queue's maximum size is invalid. It must be an integer from 0 to 2,147,483,647.",
  },
  BADMAXPAYLOAD: {
    status: 400,
    retryable: false,
    meaning:
      "The queue's maximum payload size is invalid. It must be an integer from 0 to the limit `valueMaxBytes`.",
  },
  NOPRIORITYRANGE: {
    status: 400,
    retryable: false,
    meaning: "A queue of type `range` requires a minimum and a maximum priority.",
  },
  BADIMPLEMENTATION: {
    status: 400,
    retryable: false,
    meaning: "The queue type is invalid. It must be `fifo`, `priority` or `range`.",
  },
  QUEUEFULL: {
    status: 429,
    retryable: true,
    meaning: "The queue has reached its maximum size. Nothing was added.",
  },
  PAYLOADTOOLARGE: {
    status: 413,
    retryable: false,
    meaning: "The payload is larger than the queue allows. Nothing was added.",
  },
  PRIORITYOUTOFRANGE: {
    status: 400,
    retryable: false,
    meaning:
      "The priority is outside the queue's range, or the queue does not use priorities. Nothing was added. Alter the queue to add priorities.",
  },
  LEASELOST: {
    status: 409,
    retryable: false,
    meaning:
      "The lease is no longer valid. It expired, or the task was released, acknowledged or deleted. Another consumer may hold the task.",
  },
  NOTASK: {
    status: 404,
    retryable: false,
    meaning: "The queue has no task with this number or key, and no stored result for it.",
  },
  TASKLEASED: {
    status: 409,
    retryable: false,
    meaning: "A leased task cannot be moved. Cancel it, or wait until its delivery ends.",
  },
  TASKFAILED: {
    status: 409,
    retryable: false,
    meaning:
      "The awaited task is dead, or was cancelled, expired or moved. The error's cause contains its state and the reason.",
  },
  NOEVENTS: {
    status: 409,
    retryable: false,
    meaning: "The queue does not keep events. Create or alter it with the `keep` option.",
  },
  TOOMANY: {
    status: 409,
    retryable: false,
    meaning: "A count has reached its limit. The message names the count and the limit.",
  },
  // Sessions
  BADSESSION: {
    status: 400,
    retryable: false,
    meaning: "The session id is invalid. It must be a {tag} followed by 16 hexadecimal digits.",
  },
  NOSESSION: {
    status: 404,
    retryable: false,
    meaning: "The session does not exist. It may have been deleted.",
  },
  FENCED: {
    status: 409,
    retryable: false,
    meaning:
      "The epoch is stale. You no longer own the session, because it was stored or has a new owner. Stop working on it.",
  },
  SESSIONTOOLONG: {
    status: 413,
    retryable: false,
    meaning: "The session's records would exceed the limit of its kind. Nothing was added.",
  },
  REPEATLIMIT: {
    status: 409,
    retryable: false,
    meaning:
      "The session has reached the repeat limit of its kind and is dead. Revive it to continue.",
  },
  NOTDEAD: {
    status: 409,
    retryable: false,
    meaning: "The session is not dead. It may already have been revived. Nothing was changed.",
  },
  SIGNALLED: {
    status: 409,
    retryable: false,
    meaning: "The session has signals that its owner has not seen yet. Nothing was changed.",
  },
  NOWORKFLOW: {
    status: 404,
    retryable: false,
    meaning: "No worker has defined a workflow with this name.",
  },
  NORUN: {
    status: 404,
    retryable: false,
    meaning:
      "The workflow has no run with this id. The run was never started, was removed, or has expired.",
  },
  NOQUESTION: {
    status: 404,
    retryable: false,
    meaning:
      "The run has no question with this id. The question was never asked, or its outcome has expired.",
  },
  RUNSTATE: {
    status: 409,
    retryable: false,
    meaning:
      "The run's current state does not allow this signal, question, retry or deletion. Nothing was changed.",
  },
  RUNFAILED: {
    status: 409,
    retryable: false,
    meaning:
      "The awaited run failed or was cancelled. The error's cause contains its state and its error.",
  },
  EXHAUSTED: {
    status: 409,
    retryable: false,
    meaning:
      'A call has used up its attempts. Its run has failed, because the call has `onExhausted: "fail"`. Nothing is undone. Retry the run to continue that call.',
  },
  NOKIND: {
    status: 404,
    retryable: false,
    meaning: "No session kind with this name is configured.",
  },
  KINDCLOSED: {
    status: 409,
    retryable: false,
    meaning:
      "The session kind does not accept new sessions. It was closed by a command, or removed from every node's configuration.",
  },
  // Schedules
  NOSCHEDULE: {
    status: 404,
    retryable: false,
    meaning: "The queue, session kind or workflow has no schedule with this name.",
  },
  // Documents
  BADDOCUMENTNAME: {
    status: 400,
    retryable: false,
    meaning:
      "The document name is invalid. It must be 1 to 128 characters from A-Z a-z 0-9 . _ ~ -",
  },
  NODOCUMENT: {
    status: 404,
    retryable: false,
    meaning: "The document does not exist. The first patch creates it.",
  },
  DOCUMENTSOFF: {
    status: 409,
    retryable: false,
    meaning:
      "Documents are disabled. With a PostgreSQL log, enable them with `documents: {keep: disk}`.",
  },
  BADPATCH: {
    status: 400,
    retryable: false,
    meaning:
      "The patch is not a valid JSON Patch (RFC 6902). The message names the invalid operation and the problem.",
  },
  PATCHFAILED: {
    status: 409,
    retryable: false,
    meaning: "A patch operation cannot be applied to the current document. Nothing was changed.",
  },
  HASHCONFLICT: {
    status: 412,
    retryable: false,
    meaning: "The document does not have the expected hash. Read the document again, then retry.",
  },
  DOCUMENTDAMAGED: {
    status: 500,
    retryable: false,
    meaning:
      "The document's files are damaged. The message names the file, the offset and the next steps. The files were left unchanged, and other documents are not affected.",
  },
  HISTORYTRIMMED: {
    status: 410,
    retryable: false,
    meaning:
      "The requested part of the document's history has been trimmed. The setting `history-days`, or `documents.history` of `open`, says how long history is kept.",
  },
  NOMEMBER: {
    status: 404,
    retryable: false,
    meaning: "No member of the cluster, or participant in the document, has this name.",
  },
  SOURCECONFLICT: {
    status: 409,
    retryable: false,
    meaning:
      "Two nodes write under the same source name, or two transactions have the same Id. Rename one of the nodes.",
  },
  // Request ids
  REQUESTAHEAD: {
    status: 400,
    retryable: true,
    meaning:
      "The request id's timestamp is too far in the future. A version 7 UUID may be at most 60 s ahead of the server. Nothing was changed. Correct the clocks, or use ids without a timestamp.",
  },
  REQUESTTOOOLD: {
    status: 409,
    retryable: false,
    meaning:
      "The request id is too old to check for duplicates. This attempt was not executed, but an earlier one may have been. If this was the first attempt, correct the clock difference that the message reports.",
  },
  REQUESTDONE: {
    status: 409,
    retryable: false,
    meaning:
      "The request was already executed, but its response was too large or invalid, or is no longer kept. The request was not executed again. Read the data to see the result.",
  },
  REQUESTREUSED: {
    status: 409,
    retryable: false,
    meaning:
      "The request id was already used for a different operation on the same queue, record or other target. Give each write to a target its own id.",
  },
  OUTOFORDER: {
    status: 409,
    retryable: true,
    meaning:
      "The request id names an earlier write that has not been applied. Nothing was changed. Only Truba's library sends such ids. It handles this error by resending both writes in order.",
  },
  // Access
  NOAUTH: {
    status: 401,
    retryable: false,
    meaning:
      "Authentication is required. Send a token with AUTH, HELLO … AUTH, or Authorization: Bearer.",
  },
  WRONGPASS: { status: 401, retryable: false, meaning: "The token is not valid on this node." },
  NOPERM: {
    status: 403,
    retryable: false,
    meaning: "The token's role does not permit this request. The message names the required role.",
  },
  NOROLE: {
    status: 403,
    retryable: false,
    meaning:
      "The application gives this visitor no role in its mounted console. The status is 500 if its function `role` has failed.",
  },
  BADORIGIN: {
    status: 403,
    retryable: false,
    meaning:
      "The request comes from a web origin, host name or proxy that the configuration does not allow.",
  },
  // HTTP
  BADJSON: { status: 400, retryable: false, meaning: "The request body is not valid UTF-8 JSON." },
  BADCONTENTTYPE: {
    status: 415,
    retryable: false,
    meaning: "The endpoint does not accept this content type.",
  },
  NOROUTE: { status: 404, retryable: false, meaning: "No endpoint exists at this path." },
  BADMETHOD: {
    status: 405,
    retryable: false,
    meaning: "The endpoint does not support this method.",
  },
  NOSUBSCRIPTION: {
    status: 404,
    retryable: false,
    meaning: "No event stream has this id. The stream may have ended.",
  },
  SLOWREQUEST: {
    status: 408,
    retryable: true,
    meaning: "The complete request did not arrive in time. It was not executed.",
  },
  // The client
  NOCONNECTION: {
    status: 503,
    retryable: true,
    meaning: "The client could not reach any node before its timeout. Nothing was changed.",
  },
  CLOSED: {
    status: 503,
    retryable: false,
    meaning: "The client, or an object obtained from it, is closed.",
  },
  BADANSWER: {
    status: 502,
    retryable: false,
    meaning: "The client cannot understand the node's response.",
  },
  // The node
  OVERLOADED: {
    status: 429,
    retryable: true,
    meaning: "The node is overloaded. Nothing was changed; retry later.",
  },
  DISKFULL: {
    status: 507,
    retryable: true,
    meaning:
      "There is not enough disk space for new data. Nothing was changed. Reads and deletions still work. Workers can take and finish tasks until the disk space reserved for that is used up.",
  },
  MEMORYFULL: {
    status: 507,
    retryable: true,
    meaning:
      "A node has reached its memory limit. Nothing was changed. Reads, pops, deletions and work in progress continue.",
  },
  NOQUORUM: {
    status: 503,
    retryable: true,
    meaning:
      "The data is unavailable at the moment. In a cluster, a majority of the partition's voting replicas may be unreachable. With a PostgreSQL log, the database may be unreachable. On any node, a value on disk may be unreadable. Nothing was changed.",
  },
  BADCHANGE: {
    status: 409,
    retryable: false,
    meaning:
      "The membership cannot be changed, or the upgrade cannot be finished, at the moment. The message explains why.",
  },
  NOTLEADER: {
    status: 421,
    retryable: true,
    meaning:
      "This node cannot serve the partition at the moment. Either the node has no replica of the partition, or the partition's leader is changing. Nothing was changed.",
  },
  LOADING: {
    status: 503,
    retryable: true,
    meaning:
      "The node is still starting or catching up, or its full disk keeps it from following the log. A request for a document also gets this error while the document's files cannot be read. Nothing was changed.",
  },
  UNKNOWNOUTCOME: {
    status: 504,
    retryable: false,
    meaning: "The write may or may not have been applied. Retry it only with the same request id.",
  },
  SHUTTINGDOWN: {
    status: 503,
    retryable: true,
    meaning: "The node is shutting down and does not accept new requests. Nothing was changed.",
  },
  MAXCONNECTIONS: {
    status: 503,
    retryable: true,
    meaning:
      "The node has reached its connection limit. It closes the connection without executing any request.",
  },
  STOPPED: {
    status: 503,
    retryable: true,
    meaning:
      "The node has stopped because it can no longer make writes durable. The request was not executed. If you opened the database without `shared`, a retry cannot succeed, and the message says why the node stopped.",
  },
  NOTARCHIVED: {
    status: 504,
    retryable: true,
    meaning:
      "The writes did not reach the archive in time. Nothing was undone: they are on the node's disk, and the upload goes on. The message says how far the archive is behind, and why. Call `db.archived()` again, but do not repeat the writes. With the archive's setting `restore`, `close` can also reject with this error. The database is then closed: open its directory again to upload the rest.",
  },
  // Data at rest
  DATALOCKED: {
    status: 500,
    retryable: true,
    meaning:
      "Another process is using the data directory. The message identifies that process. Nothing was opened. To share the directory among the processes of one machine, use open(directory, { shared: true }). A running node also stops with this error if its directory is deleted, replaced or taken over.",
  },
  DATADAMAGED: {
    status: 500,
    retryable: false,
    meaning:
      "Acknowledged data on disk is damaged or missing. The message says which data is affected and where. If one value is damaged, such as a task's payload, only the requests for that item fail. With any other damage, the node refuses to start.",
  },
  DATAVERSION: {
    status: 500,
    retryable: false,
    meaning: "The data was written by an incompatible version of Truba.",
  },
  BADCONFIG: {
    status: 500,
    retryable: false,
    meaning: "The configuration is invalid. The message lists every problem.",
  },
} as const satisfies Record<string, ErrorKind>;
