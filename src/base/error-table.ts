/**
 * Every error that a caller can meet. Codes are stable: clients branch on them, texts may be
 * reworded. `docs/reference/errors.md` is made from this table.
 */

export interface ErrorKind {
  /** HTTP status (RFC 9110). */
  readonly status: number;
  /** Whether the request had no effect, and may succeed later unchanged. */
  readonly retryable: boolean;
  /** Cause and remedy: the text of docs/reference/errors.md. */
  readonly meaning: string;
  /** Code of the same error in TaskFlux (`ErrorType`), or of a policy violation there. */
  readonly taskFlux?: { readonly error: number } | { readonly policy: number };
  /** Code of the same error in mpy6a. */
  readonly mpy6a?: number;
}

export const errorKinds = {
  // Requests
  ERR: {
    status: 400,
    retryable: false,
    meaning: "The command is unknown, incomplete or malformed. Mend the request.",
  },
  BADKEY: {
    status: 400,
    retryable: false,
    meaning:
      "The key is not 1 to 512 bytes. The line protocol and the prompt need a UUID of version 4 (RFC 9562), with an optional {tag} before it.",
  },
  BADVALUE: {
    status: 400,
    retryable: false,
    meaning:
      "An argument is not of the right form or outside its range; the text names it, its value and the limit.",
  },
  TOOLARGE: {
    status: 413,
    retryable: false,
    meaning: "A value, request or atomic group is larger than its limit; nothing of it was done.",
  },
  CROSSSLOT: {
    status: 400,
    retryable: false,
    meaning:
      "The keys of an atomic group are not on one partition. Give them one {tag}, or create the database with --partitions 1.",
  },
  EXECABORT: {
    status: 409,
    retryable: false,
    meaning: "An atomic group was not applied; the text names the first failure.",
  },
  NOTSUPPORTED: {
    status: 501,
    retryable: false,
    meaning:
      "The protocol or option is known and this node does not offer it, or it needs `truba upgrade finish` first.",
  },
  // Conditions
  EXISTS: {
    status: 409,
    retryable: false,
    meaning:
      "The record exists and the request said NX, a run has the id with another input, or another kind has the number.",
  },
  NOTFOUND: {
    status: 404,
    retryable: false,
    meaning: "The record does not exist and the request needs it.",
  },
  VERSIONCONFLICT: {
    status: 409,
    retryable: false,
    meaning: "The record's version differs from IFVERSION. Read it again.",
  },
  // Queues
  BADQUEUENAME: {
    status: 400,
    retryable: false,
    meaning: "A queue's name is printable ASCII (33 to 126) of 1 to 255 bytes.",
    taskFlux: { error: 1 },
  },
  NOQUEUE: {
    status: 404,
    retryable: false,
    meaning: "There is no queue of this name. Make it first; only `default` makes itself.",
    taskFlux: { error: 2 },
  },
  QUEUEEXISTS: {
    status: 409,
    retryable: false,
    meaning: "A queue of this name exists; with IFABSENT, it has another type.",
    taskFlux: { error: 3 },
  },
  BADPRIORITYRANGE: {
    status: 400,
    retryable: false,
    meaning:
      "The lowest priority is above the highest, one of them is missing, or the range is too wide for its type.",
    taskFlux: { error: 4 },
  },
  BADMAXSIZE: {
    status: 400,
    retryable: false,
    meaning: "A queue's greatest size is a whole number from 0 to 2,147,483,647.",
    taskFlux: { error: 5 },
  },
  BADMAXPAYLOAD: {
    status: 400,
    retryable: false,
    meaning: "A queue's greatest payload is a whole number of bytes from 0 to the limit of values.",
    taskFlux: { error: 6 },
  },
  NOPRIORITYRANGE: {
    status: 400,
    retryable: false,
    meaning: "A queue of type range needs its lowest and highest priority.",
    taskFlux: { error: 7 },
  },
  BADIMPLEMENTATION: {
    status: 400,
    retryable: false,
    meaning: "A queue's type is fifo, priority or range.",
    taskFlux: { error: 8 },
  },
  QUEUEFULL: {
    status: 429,
    retryable: true,
    meaning: "The queue has reached its maximum size; nothing was added.",
    taskFlux: { policy: 1 },
  },
  PAYLOADTOOLARGE: {
    status: 413,
    retryable: false,
    meaning: "The payload is larger than the queue allows; nothing was added.",
    taskFlux: { policy: 2 },
  },
  PRIORITYOUTOFRANGE: {
    status: 400,
    retryable: false,
    meaning:
      "The priority is outside the queue's range, or the queue takes none; nothing was added.",
    taskFlux: { policy: 3 },
  },
  LEASELOST: {
    status: 409,
    retryable: false,
    meaning:
      "The lease ended, or the task was given back, acknowledged or deleted. Another consumer may have the task.",
  },
  NOTASK: {
    status: 404,
    retryable: false,
    meaning: "The queue has no task of this number, and keeps nothing about its end.",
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
      "The awaited task is dead, or was cancelled, expired or moved. The cause has its state and reason.",
  },
  NOEVENTS: {
    status: 409,
    retryable: false,
    meaning: "The queue keeps no events. Create or alter it with the option keep.",
  },
  TOOMANY: {
    status: 409,
    retryable: false,
    meaning: "A count has reached its limit; the text names both.",
  },
  // Sessions
  BADSESSION: {
    status: 400,
    retryable: false,
    meaning: "A session's id is {tag} and 16 hexadecimal digits.",
    mpy6a: 4000,
  },
  NOSESSION: {
    status: 404,
    retryable: false,
    meaning: "There is no such session; it was deleted, or never was.",
  },
  FENCED: {
    status: 409,
    retryable: false,
    meaning: "The epoch is stale: the session was stored, or has another owner. Stop work on it.",
  },
  SESSIONTOOLONG: {
    status: 413,
    retryable: false,
    meaning: "The records of the session would be longer than its kind allows; nothing was added.",
    mpy6a: 2000,
  },
  REPEATLIMIT: {
    status: 409,
    retryable: false,
    meaning:
      "The session has reached the repeat limit of its kind and is among the dead. Revive it to go on.",
    mpy6a: 2001,
  },
  NOTDEAD: {
    status: 409,
    retryable: false,
    meaning:
      "The session is not among the dead: it was revived already, or never died. Nothing was changed.",
  },
  SIGNALLED: {
    status: 409,
    retryable: false,
    meaning: "More signals wait than the session's owner has seen. Nothing was changed.",
  },
  NOWORKFLOW: {
    status: 404,
    retryable: false,
    meaning: "No worker has defined a workflow of this name.",
  },
  NORUN: {
    status: 404,
    retryable: false,
    meaning: "The workflow has no run with this id: it never started, was removed, or has expired.",
  },
  RUNSTATE: {
    status: 409,
    retryable: false,
    meaning: "The state of the run does not allow this signal or retry. Nothing was changed.",
  },
  RUNFAILED: {
    status: 409,
    retryable: false,
    meaning: "The awaited run has failed or was cancelled. The cause has its state and error.",
  },
  NOKIND: {
    status: 404,
    retryable: false,
    meaning: "There is no kind of sessions of this name in the configuration.",
  },
  KINDCLOSED: {
    status: 409,
    retryable: false,
    meaning: "The kind takes no new sessions: a command closed it, or no node names it any more.",
  },
  // Schedules
  NOSCHEDULE: {
    status: 404,
    retryable: false,
    meaning: "This queue or kind has no schedule of this name.",
  },
  // Documents
  BADDOCUMENTNAME: {
    status: 400,
    retryable: false,
    meaning: "A document's name is 1 to 128 of the characters A-Z a-z 0-9 . _ ~ -",
  },
  NODOCUMENT: {
    status: 404,
    retryable: false,
    meaning: "There is no document of this name. The first patch makes it.",
  },
  DOCUMENTSOFF: {
    status: 409,
    retryable: false,
    meaning: "The log is in PostgreSQL, and the configuration lacks `documents: {keep: disk}`.",
  },
  BADPATCH: {
    status: 400,
    retryable: false,
    meaning: "It is not a JSON Patch (RFC 6902); the text names the operation and its fault.",
  },
  PATCHFAILED: {
    status: 409,
    retryable: false,
    meaning:
      "An operation of the patch fails at the present state of the document; nothing was changed.",
  },
  HASHCONFLICT: {
    status: 412,
    retryable: false,
    meaning: "The document does not have the expected hash. Read it again.",
  },
  DOCUMENTDAMAGED: {
    status: 500,
    retryable: false,
    meaning:
      "This document's files are damaged; the text names file and offset. They were not changed, and other documents work.",
  },
  HISTORYTRIMMED: {
    status: 410,
    retryable: false,
    meaning: "That part of the document's history was trimmed (`history-days`).",
  },
  NOMEMBER: {
    status: 404,
    retryable: false,
    meaning: "No node of this name takes part in the document, or is a member of the cluster.",
  },
  SOURCECONFLICT: {
    status: 409,
    retryable: false,
    meaning:
      "Two nodes write under one name, or two transactions have one Id. Give one of the nodes another name.",
  },
  // Request ids
  REQUESTAHEAD: {
    status: 400,
    retryable: true,
    meaning:
      "The time in the request id, a UUID of version 7, is more than 60 s ahead of the server; the text says how far. Nothing was done. Set the clocks right, or use ids without a time.",
  },
  REQUESTTOOOLD: {
    status: 409,
    retryable: false,
    meaning:
      "The request id is unknown and too old, so the request was not done now. On a first attempt, the clocks differ as the text says. An earlier attempt may have been done.",
  },
  REQUESTDONE: {
    status: 409,
    retryable: false,
    meaning:
      "This request was done before, and its answer was too large to keep. It was not done again; read the changed data.",
  },
  REQUESTREUSED: {
    status: 409,
    retryable: false,
    meaning:
      "The request id was used before with another operation. Make a new id for each request.",
  },
  // Access
  NOAUTH: {
    status: 401,
    retryable: false,
    meaning: "The node wants a token: AUTH, HELLO … AUTH, or Authorization: Bearer.",
  },
  WRONGPASS: { status: 401, retryable: false, meaning: "The node does not know the token." },
  NOPERM: {
    status: 403,
    retryable: false,
    meaning: "The token's role does not allow this; the text names the role that does.",
  },
  BADORIGIN: {
    status: 403,
    retryable: false,
    meaning:
      "The request comes from a page of another origin, which the configuration does not allow.",
  },
  // HTTP
  BADJSON: { status: 400, retryable: false, meaning: "The body is not JSON, or not in UTF-8." },
  BADCONTENTTYPE: {
    status: 415,
    retryable: false,
    meaning: "This address does not take the body's content type.",
  },
  NOROUTE: { status: 404, retryable: false, meaning: "There is nothing at this address." },
  BADMETHOD: { status: 405, retryable: false, meaning: "The address does not take this method." },
  NOSUBSCRIPTION: {
    status: 404,
    retryable: false,
    meaning: "There is no stream of events of this id; it has ended.",
  },
  SLOWREQUEST: {
    status: 408,
    retryable: true,
    meaning: "The request did not arrive whole in time; nothing of it was done.",
  },
  // The client
  NOCONNECTION: {
    status: 503,
    retryable: true,
    meaning: "The client reached no node within its timeout; nothing was changed.",
  },
  CLOSED: {
    status: 503,
    retryable: false,
    meaning: "The client, or an object opened from it, is closed.",
  },
  BADANSWER: {
    status: 502,
    retryable: false,
    meaning: "The client does not understand the node's answer.",
  },
  // The node
  OVERLOADED: {
    status: 429,
    retryable: true,
    meaning: "The node is at a limit of its load; nothing was done.",
  },
  DISKFULL: {
    status: 507,
    retryable: true,
    meaning: "New data has no room; nothing was done. Reads, pops and deletions go on.",
  },
  MEMORYFULL: {
    status: 507,
    retryable: true,
    meaning:
      "A node is at its memory limit; nothing was done. Reads, pops, deletions and begun work go on.",
  },
  NOQUORUM: {
    status: 503,
    retryable: true,
    meaning:
      "A majority of the partition's voters, or the log's database, cannot be reached; nothing was done.",
  },
  BADCHANGE: {
    status: 409,
    retryable: false,
    meaning:
      "This change of the members or of the feature level is not possible now; the text says why.",
  },
  NOTLEADER: {
    status: 421,
    retryable: true,
    meaning: "This node has no replica of the partition; nothing was done.",
  },
  LOADING: {
    status: 503,
    retryable: true,
    meaning: "The node has started and is being brought up to date; nothing was done.",
  },
  UNKNOWNOUTCOME: {
    status: 504,
    retryable: false,
    meaning: "The write may or may not have happened. Repeat it only with the same request id.",
  },
  SHUTTINGDOWN: {
    status: 503,
    retryable: true,
    meaning: "The node is stopping and takes no new requests; nothing of this one was done.",
  },
  MAXCONNECTIONS: {
    status: 503,
    retryable: true,
    meaning: "The node is at its limit of connections, and closes this one; nothing was done.",
  },
  STOPPED: {
    status: 503,
    retryable: true,
    meaning:
      "The node has stopped because it can no longer make writes durable; nothing of the request was done.",
  },
  // Data at rest
  DATALOCKED: {
    status: 500,
    retryable: true,
    meaning: "Another process uses the data directory; the text names it. Nothing was opened.",
  },
  DATADAMAGED: {
    status: 500,
    retryable: false,
    meaning:
      "Acknowledged data on disk is damaged or missing. The node refuses to start; the text names the data and the place.",
  },
  DATAVERSION: {
    status: 500,
    retryable: false,
    meaning: "The data was written by a version of Truba that this one cannot read.",
  },
  BADCONFIG: {
    status: 500,
    retryable: false,
    meaning: "The configuration has problems; all of them are listed.",
  },
} as const satisfies Record<string, ErrorKind>;
