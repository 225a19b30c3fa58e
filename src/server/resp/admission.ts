/** A connection's authentication state and pre-authentication limits. Errors use Redis' wording. */
import { limits } from "../../base/limits.ts";
import type { Logger } from "../../base/logger.ts";
import type { Address } from "../../base/network/network.ts";
import { type ErrorOutcome, errorOutcome } from "../../machines/outcome.ts";
import { type Access, type Grant, type NeededRole, allows } from "../access.ts";

export const noAuthentication = errorOutcome("NOAUTH", "Authentication required.");

const wrongToken = errorOutcome("WRONGPASS", "invalid username-password pair or user is disabled.");

/** AUTH fails on a node without tokens, so that the client does not assume it is protected. */
const noTokens = errorOutcome(
  "ERR",
  "AUTH <password> called without any password configured for the default user. Are you sure your configuration is correct?",
);

/** The result of an authentication attempt. `afterMs`: how long to delay the reply. */
export interface TokenAttempt {
  readonly failure: ErrorOutcome | undefined;
  readonly afterMs: number;
}

const granted: TokenAttempt = { failure: undefined, afterMs: 0 };

export class Admission {
  /** `undefined` until the client authenticates, if the node requires tokens. */
  grant: Grant | undefined;
  readonly #access: Access;
  readonly #logger: Logger;
  readonly #remote: Address;
  #failures = 0;
  #requests = 0;

  constructor(access: Access, logger: Logger, remote: Address) {
    this.#access = access;
    this.#logger = logger;
    this.#remote = remote;
    this.grant = access.anonymousGrant;
  }

  /** Whether the connection has used up its attempts and must close after the pending replies. */
  get exhausted(): boolean {
    if (this.#failures >= limits.authenticationFailuresMaxCount) return true;
    return this.grant === undefined && this.#requests >= limits.unauthenticatedMaxRequests;
  }

  /** The most bytes of an incomplete request that the connection may hold. */
  get heldMaxBytes(): number {
    return this.grant === undefined ? limits.unauthenticatedHeldMaxBytes : Infinity;
  }

  /**
   * Returns the error if a request is not permitted. Called for every request. AUTH, HELLO and QUIT
   * need `none`; an unknown command needs `read`.
   */
  refusalOf(needed: NeededRole | "none", name: string): ErrorOutcome | undefined {
    const { grant } = this;
    if (grant === undefined) {
      this.#requests++;
      return needed === "none" ? undefined : noAuthentication;
    }
    if (needed === "none" || allows(grant, needed)) return undefined;
    return noPermission(grant, needed, name);
  }

  /** Tries a token. A failed attempt leaves the grant unchanged. */
  attempt(secret: Uint8Array, name?: string): TokenAttempt {
    if (!this.#access.required) return { failure: noTokens, afterMs: 0 };
    const grant = this.#access.authenticate(secret, name);
    if (grant !== undefined) {
      this.grant = grant;
      return granted;
    }
    this.#failures++;
    this.#logger.warn(
      { remote: this.#remote.host, failures: this.#failures, failuresOfAll: this.#access.failures },
      "authentication failed: unknown token",
    );
    const afterMs = limits.authenticationFailureDelayMs * this.#failures;
    return { failure: wrongToken, afterMs };
  }

  /** Updates the grant after a token reload. Clears it and returns false if a right was lost. */
  renew(): boolean {
    if (this.grant === undefined) return true;
    this.grant = this.#access.renewed(this.grant);
    return this.grant !== undefined;
  }

  /** Resets the grant to that of a new connection, but keeps the failure count. */
  reset(): void {
    this.grant = this.#access.anonymousGrant;
  }
}

/** Redis' NOPERM error, extended with the required role. */
export function noPermission(grant: Grant, needed: NeededRole, name: string): ErrorOutcome {
  return errorOutcome(
    "NOPERM",
    `User ${grant.name} has no permissions to run the '${name.toLowerCase()}' command; its token has the role ${grant.role}, and ${needed} is needed`,
  );
}
