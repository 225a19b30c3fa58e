/** One connection's authentication state, and its limits until then. Errors use Redis' wording. */
import { limits } from "../base/limits.ts";
import type { Logger } from "../base/logger.ts";
import type { Address } from "../base/network/network.ts";
import { type ErrorOutcome, errorOutcome } from "../machines/outcome.ts";
import { type Access, type Grant, type NeededRole, allows } from "./access.ts";

export const noAuthentication = errorOutcome("NOAUTH", "Authentication required.");

const wrongToken = errorOutcome("WRONGPASS", "invalid username-password pair or user is disabled.");

/** A client that brings a password must not believe that it protects anything. */
const noTokens = errorOutcome(
  "ERR",
  "AUTH <password> called without any password configured for the default user. Are you sure your configuration is correct?",
);

/** How an attempt ended. `afterMs`: how long its answer is to be kept back. */
export interface TokenAttempt {
  readonly failure: ErrorOutcome | undefined;
  readonly afterMs: number;
}

const granted: TokenAttempt = { failure: undefined, afterMs: 0 };

export class Admission {
  /** `undefined`: nothing may be done before a token is shown. */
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
    this.grant = access.unasked;
  }

  /** Whether the connection has had its chances and is to be closed once it is answered. */
  get exhausted(): boolean {
    if (this.#failures >= limits.authenticationFailuresMaxCount) return true;
    return this.grant === undefined && this.#requests >= limits.unauthenticatedMaxRequests;
  }

  /** The most bytes of an incomplete request that the connection may hold. */
  get heldMaxBytes(): number {
    return this.grant === undefined ? limits.unauthenticatedHeldMaxBytes : Infinity;
  }

  /**
   * Why a request is refused, or `undefined`. Called for every request. AUTH, HELLO and QUIT need
   * `none`; an unknown command needs `read`.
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
      "a token was shown that is not known",
    );
    const afterMs = limits.authenticationFailureDelayMs * this.#failures;
    return { failure: wrongToken, afterMs };
  }

  /** Follows a change of the tokens. Returns false, and keeps no grant, if a right was lost. */
  renew(): boolean {
    if (this.grant === undefined) return true;
    this.grant = this.#access.renewed(this.grant);
    return this.grant !== undefined;
  }

  /** As a new connection; its failures are not forgotten. */
  reset(): void {
    this.grant = this.#access.unasked;
  }
}

/** Redis' words, and which role would do. */
export function noPermission(grant: Grant, needed: NeededRole, name: string): ErrorOutcome {
  return errorOutcome(
    "NOPERM",
    `User ${grant.name} has no permissions to run the '${name.toLowerCase()}' command; its token has the role ${grant.role}, and ${needed} is needed`,
  );
}
