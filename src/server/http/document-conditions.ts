/**
 * Conditional requests by entity tag (RFC 9110 §13). A document's tag is its hash in quotes, a
 * record's its version. Both are strong: equal tag, equal bytes.
 *
 *     If-Match        strong comparison: a weak tag never matches; `*`: it exists. Otherwise 412.
 *     If-None-Match   weak comparison; `*`: it does not exist. Otherwise 412, or 304 for GET, HEAD.
 *
 * If-Match comes first where both are given (§13.2.2).
 */
import type { IncomingHttpHeaders } from "node:http";
import { TrubaError } from "../../base/errors.ts";
import { Refusal } from "./problem.ts";
import type { RouteHeader } from "./route.ts";

export const ifMatch: RouteHeader = {
  name: "If-Match",
  description: "only if the document has one of these hashes; * means only if it exists",
  example: '"44136fa355b3678a1146ad16f7e8649e94fb4fc21fe77e8310c060f61caaff8a"',
};
export const ifNoneMatch: RouteHeader = {
  name: "If-None-Match",
  description: "only if the document has none of these hashes; * means only if it does not exist",
  example: "*",
};

interface EntityTag {
  readonly weak: boolean;
  /** Between the quotes. */
  readonly opaque: string;
}

type Tags = "*" | readonly EntityTag[];

/** A list element and its comma. Elements may be empty (§5.6.1.2), and quotes may hold commas. */
const element = /[ \t]*(?:(W\/)?"([\x21\x23-\x7e\x80-\xff]*)"[ \t]*)?(,|$)/y;

/**
 * Builds the error for a failed condition. `tag` is the resource's current tag, `undefined` if it
 * is missing. `isWeak`: the condition names that tag, but as a weak one.
 */
export type ConflictOf = (
  header: "If-Match" | "If-None-Match",
  tag: string | undefined,
  isWeak: boolean,
) => Refusal;

export class Conditions {
  readonly #match: Tags | undefined;
  readonly #noneMatch: Tags | undefined;
  readonly #refuse: ConflictOf;

  /** Throws TrubaError BADVALUE: a malformed condition must not be ignored. */
  constructor(headers: IncomingHttpHeaders, refuse: ConflictOf = hashConflict) {
    this.#match = tagsOf("If-Match", headers["if-match"]);
    this.#noneMatch = tagsOf("If-None-Match", headers["if-none-match"]);
    this.#refuse = refuse;
  }

  /** The condition in a form that documents check themselves; `undefined`: compare the tags. */
  get simple(): "any" | "*" | "none" | undefined {
    if (this.#match === undefined)
      return this.#noneMatch === undefined ? "any" : this.#noneMatch === "*" ? "none" : undefined;
    return this.#match === "*" && this.#noneMatch === undefined ? "*" : undefined;
  }

  /** The required tag, if the whole condition is an If-Match with one strong tag. */
  get only(): string | undefined {
    const tags = this.#noneMatch === undefined ? this.#match : undefined;
    const [first, second] = tags === "*" ? [] : (tags ?? []);
    return second === undefined && first?.weak === false ? first.opaque : undefined;
  }

  /** Checks a write against the current tag (`undefined`: no resource). Throws via `refuse`. */
  checkWrite(tag: string | undefined): void {
    this.#checkMatch(tag);
    if (!this.#isNoneMatched(tag)) throw this.#refuse("If-None-Match", tag, false);
  }

  /** For GET and HEAD: whether the client has this version already. Throws via `refuse`. */
  isKnown(tag: string): boolean {
    this.#checkMatch(tag);
    return !this.#isNoneMatched(tag);
  }

  #checkMatch(tag: string | undefined): void {
    const tags = this.#match;
    if (tags === undefined || (tags === "*" && tag !== undefined)) return;
    const named = tags === "*" ? [] : tags.filter(({ opaque }) => opaque === tag);
    if (!named.some(({ weak }) => !weak)) throw this.#refuse("If-Match", tag, named.length > 0);
  }

  #isNoneMatched(tag: string | undefined): boolean {
    const tags = this.#noneMatch;
    if (tags === undefined || tag === undefined) return true;
    return tags !== "*" && !tags.some(({ opaque }) => opaque === tag);
  }
}

/** The entity tag of a document. */
export function tagOf(hash: string): string {
  return `"${hash}"`;
}

/** Compressing proxies make tags weak. */
export const weakNeverMatches = "but the condition lists it as a weak tag, which never matches";

function hashConflict(...[header, hash, isWeak]: Parameters<ConflictOf>): Refusal {
  if (hash === undefined)
    return new Refusal("HASHCONFLICT", `${header} failed: there is no such document`);
  const other =
    header === "If-Match" ? "which the condition does not list" : "which the condition excludes";
  const why = isWeak ? weakNeverMatches : other;
  return new Refusal("HASHCONFLICT", `${header} failed: the hash is ${hash}, ${why}`, {
    headers: { etag: tagOf(hash) },
  });
}

function tagsOf(name: string, field: string | undefined): Tags | undefined {
  if (field === undefined) return undefined;
  if (field.trim() === "*") return "*";
  const tags: EntityTag[] = [];
  element.lastIndex = 0;
  while (element.lastIndex < field.length) {
    const found = element.exec(field);
    if (found === null) break;
    const [, weak, opaque, end] = found;
    if (opaque !== undefined) tags.push({ weak: weak !== undefined, opaque });
    if (end === "" && tags.length > 0) return tags;
  }
  if (element.lastIndex === field.length && tags.length > 0) return tags;
  throw new TrubaError(
    "BADVALUE",
    `${name} is ${JSON.stringify(field.slice(0, 200))}; it must be * or entity tags in double quotes, separated by commas`,
  );
}
