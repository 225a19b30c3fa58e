/** The public types of sessions. `table-check.ts` keeps them equal to the verb table. */

/** `active` (held by an owner), `stored` until it is due, or `dead` after its last repeat. */
export type SessionState = "active" | "stored" | "dead";

/** A session without its records. */
export type SessionInfo = {
  /** The session's id. */
  readonly session: string;
  /** The name of its kind. */
  readonly kind: string;
  /** Whether it has an owner, waits until it is due, or is dead. */
  readonly state: SessionState;
  /** Rises with each change of owner. A write with another epoch is rejected. */
  readonly epoch: number;
  /** The number of deliveries that count towards the kind's limit. */
  readonly repeats: number;
  /** When it was opened, in ms since 1970. */
  readonly createdAtMs: number;
  /**
   * When an active session counts as hung, or a stored one is due, in ms since 1970; 0 if it is
   * dead.
   */
  readonly dueAtMs: number;
  /** The number of its records. */
  readonly recordsCount: number;
  /** The total size of its records. */
  readonly bytes: number;
  /** Why its last delivery failed, or why it is dead. */
  readonly lastError?: string;
};

/** The result of storing a session: when it is due again, or that it is dead. */
export type StoredResponse = {
  /** `dead` if the session has reached its limit of repeats. */
  readonly status: "stored" | "dead";
  /** When a stored session is due, in ms since 1970. */
  readonly dueAtMs: number;
};

/** A session kind and its settings. */
export type KindInfo = {
  /** The kind's name. */
  readonly kind: string;
  /** The number that sessions store instead of the name. */
  readonly number: number;
  /** The default delay before a stored session is handled again. */
  readonly delayMs: number;
  /** The maximum random jitter added to `delayMs`. */
  readonly spreadMs: number;
  /** The number of deliveries after which a session is dead; 0 = unlimited. */
  readonly maxRepeats: number;
  /** The maximum total size of a session's records. */
  readonly maxBytes: number;
  /** How long a session's owner may go without a write or heartbeat before it loses the session. */
  readonly silenceMs: number;
  /** True if the kind accepts no new sessions. */
  readonly closed: boolean;
};
