/**
 * Access control by tokens, each with a name and a role. Only the SHA-256 of a secret is kept.
 * Secrets are 256 random bits, so a plain hash resists guessing; a slow hash would only make a
 * flood of attempts more harmful.
 */
import { createHash, timingSafeEqual } from "node:crypto";
import { isIPv4, isIPv6 } from "node:net";
import { assert } from "../base/assert.ts";

/**
 * - `read`: requests that change nothing.
 * - `write`: reads, plus requests that change data or take work.
 * - `admin`: reads and writes, plus server administration.
 * - `peer`: no client requests; nodes use such a token to authenticate to each other.
 */
export type Role = (typeof roles)[number];

export const roles = ["read", "write", "admin", "peer"] as const;

/** The minimum role that a request requires. */
export type NeededRole = "read" | "write" | "admin";

/** The rights of a token's holder. */
export interface Grant {
  /** The token's name. */
  readonly name: string;
  readonly role: Role;
  /** The role is that of a mounted console, and there is no token. */
  readonly isMounted?: boolean;
}

/** A token as it appears in the configuration. */
export interface TokenSettings {
  readonly name: string;
  readonly role: Role;
  /** SHA-256 of the secret's bytes, in 64 hexadecimal digits. */
  readonly sha256: string;
}

/** The user name that matches every token. Redis clients send it when given only a password. */
export const anyName = "default";

/** A higher rank includes the rights of the lower ones. */
const ranks: Readonly<Record<Role, number>> = { peer: 0, read: 1, write: 2, admin: 3 };

/** Whether the grant includes the required role. */
export function allows(grant: Grant, needed: NeededRole): boolean {
  return ranks[grant.role] >= ranks[needed];
}

/** The hash under which a secret is kept. */
export function hashOf(secret: Uint8Array): Buffer {
  return createHash("sha256").update(secret).digest();
}

interface Token {
  readonly grant: Grant;
  readonly hash: Buffer;
}

export class Access {
  /** Failed authentication attempts since startup. */
  failures = 0;
  #tokens: readonly Token[] = [];
  /** The secret's hash for each grant, kept even after its token is replaced. */
  readonly #hashes = new WeakMap<Grant, Buffer>();

  /** With no tokens, every client has full access. */
  constructor(tokens: readonly TokenSettings[]) {
    this.replace(tokens);
  }

  /** Holders of earlier grants must check them with {@link renewed}. */
  replace(tokens: readonly TokenSettings[]): void {
    this.#tokens = tokens.map(({ name, role, sha256 }) => {
      assert(/^[0-9a-f]{64}$/i.test(sha256), "the hash of a token is 64 hexadecimal digits");
      return { grant: { name, role }, hash: Buffer.from(sha256, "hex") };
    });
    for (const { grant, hash } of this.#tokens) this.#hashes.set(grant, hash);
  }

  /** The current grant for an earlier grant's secret; `undefined` if it has lost any right. */
  renewed(grant: Grant): Grant | undefined {
    if (!this.required) return this.anonymousGrant;
    const hash = this.#hashes.get(grant);
    return this.#tokens.findLast((token) => hash?.equals(token.hash) && covers(token.grant, grant))
      ?.grant;
  }

  /** Whether clients must authenticate. */
  get required(): boolean {
    return this.#tokens.length > 0;
  }

  /** The grant of a client without a token; `undefined`: no access. */
  get anonymousGrant(): Grant | undefined {
    return this.required ? undefined : { name: anyName, role: "admin" };
  }

  /** Like {@link grantOf}, but also counts failures. */
  authenticate(secret: Uint8Array, name?: string): Grant | undefined {
    const grant = this.grantOf(secret, name);
    if (grant === undefined) this.failures++;
    return grant;
  }

  /**
   * The secret's grant, or `undefined` if it is unknown. A `name` must match the token too. All
   * hashes are compared, each in constant time, so timing does not reveal a match.
   */
  grantOf(secret: Uint8Array, name: string = anyName): Grant | undefined {
    if (!this.required) return this.anonymousGrant;
    const hash = hashOf(secret);
    let found: Grant | undefined;
    for (const token of this.#tokens) {
      const equal = timingSafeEqual(token.hash, hash);
      if (equal && (name === anyName || name === token.grant.name)) found = token.grant;
    }
    return found;
  }
}

/** Whether `grant` has all rights of `other`. Document links require the peer or admin role. */
function covers(grant: Grant, other: Grant): boolean {
  if (other.role !== "peer") return allows(grant, other.role);
  return grant.role === "peer" || grant.role === "admin";
}

/** Whether the host is reachable only from this machine, so that a port there needs no tokens. */
export function isLoopback(host: string): boolean {
  if (isIPv4(host)) return host.startsWith("127.");
  if (!isIPv6(host)) return host.toLowerCase() === "localhost";
  // The URL parser writes every IPv6 address in its one shortest form.
  const shortest = new URL(`http://[${host.replace(/%.*/, "")}]`).hostname;
  return shortest === "[::1]" || /^\[::ffff:7f[0-9a-f]{2}:[0-9a-f]{1,4}\]$/.test(shortest);
}
