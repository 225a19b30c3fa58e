/**
 * Sends each declaration of a client once, and renews it while another process contests it. So the
 * definitions of the processes that remain hold after a deploy or a rollback, whichever has started
 * last. `machines/definitions/definitions.ts` has the rules.
 */
import { offAbort, onAbort } from "../base/abort.ts";
import { errorText, hasCode, type TrubaError } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import type { Logger } from "../base/logger.ts";
import { present, without } from "../base/present.ts";
import { checkAfter, type Clock, type Timer } from "../base/time/clock.ts";
import type { CallOptions, Channel } from "../protocol/channel.ts";
import type { RequestOf } from "../protocol/verbs/requests.ts";
import { givenRequest } from "./given-request.ts";
import { asNotSupported } from "./node-version.ts";
import type { UnreadyCalls } from "./unready-calls.ts";

export interface DeclaredTarget {
  readonly type: "queue" | "kind" | "workflow";
  readonly name: string;
  /** The version with which a missing workflow is created. */
  readonly version?: number | undefined;
}

export interface Declaration {
  readonly target: DeclaredTarget;
  /** Fields of the request. */
  readonly fields: Readonly<Record<string, unknown>>;
  readonly schedules?: ScheduleSet | undefined;
}

export interface ScheduleSet {
  /** Equal for equal sets. Unlike the request's field, it needs no schema, which may be slow. */
  readonly fingerprint: string;
  /** Resolves with the request's field. Rejects with TrubaError BADVALUE. */
  encode(): Promise<string>;
}

interface Parts {
  readonly channel: Channel;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly unready: UnreadyCalls;
  /** Repeats an attempt that may take effect twice. */
  retried<T>(attempt: (options: CallOptions) => Promise<T>): Promise<T>;
  isNodeFull(error: unknown): boolean;
  isTemporary(error: unknown): boolean;
}

/** All that the client has declared for one target. A later value replaces an earlier one. */
interface Claim extends Declaration {
  fields: Declaration["fields"];
  /** Set until the node has answered. */
  sending?: Promise<TrubaError | undefined> | undefined;
  /** The node could not take it, so it is sent again in the background. */
  isPostponed?: boolean;
}

export class Declarations {
  readonly #parts: Parts;
  readonly #claims = new Map<string, Claim>();
  #timer: Timer | undefined;
  /** The wall time at which the last complete check began. */
  #checkedAtMs = 0;
  #isClosed = false;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** Resolves with `ready` once the definition applies too. Rejects as {@link apply} does. */
  before<Ready>(
    ready: Ready | Promise<Ready>,
    declaration: Declaration | undefined,
    signal: AbortSignal | undefined,
  ): Ready | Promise<Ready> {
    const applied = this.apply(declaration, signal);
    return applied === undefined ? ready : Promise.all([ready, applied]).then(([value]) => value);
  }

  /**
   * Sends the declaration, unless this client has. Rejects with TrubaError, or with the signal's
   * reason. On a full node, without a majority or during an upgrade, it is postponed instead.
   */
  apply(declaration: Declaration | undefined, signal?: AbortSignal): Promise<unknown> | undefined {
    if (declaration === undefined) return undefined;
    const claim = this.#claims.get(keyOf(declaration.target));
    if (claim === undefined || !covers(claim, declaration))
      return this.applyAgain(declaration, signal);
    return claim.sending && untilAborted(claim.sending, signal);
  }

  /** As {@link apply}, but it always sends. Resolves with the error that has postponed it, if any. */
  applyAgain(declaration: Declaration, signal?: AbortSignal): Promise<TrubaError | undefined> {
    const key = keyOf(declaration.target);
    const before = this.#claims.get(key);
    const claim: Claim = {
      target: declaration.target,
      fields: {
        ...(declaration.fields["alter"] !== true && before?.fields),
        ...declaration.fields,
      },
      schedules: declaration.schedules ?? before?.schedules,
      isPostponed: before?.isPostponed === true && !covers(declaration, before),
    };
    this.#remember(key, claim);
    claim.sending = this.#send(declaration)
      .catch((error: unknown) => {
        if (this.#postpones(error, declaration)) {
          // The reset has been made, and must not undo what an operator does from now on.
          claim.fields = without(claim.fields, "alter");
          claim.isPostponed = true;
          return error;
        }
        if (this.#claims.get(key) === claim) this.#remember(key, before);
        throw error;
      })
      .finally(() => (claim.sending = undefined));
    return untilAborted(claim.sending, signal);
  }

  /** For `create`. With `alter`, the omitted settings are declared too. */
  afterCreate(
    target: DeclaredTarget,
    declaration: Declaration | undefined,
    call: { created: boolean; alter?: boolean | undefined; signal?: AbortSignal | undefined },
  ): Promise<unknown> | undefined {
    if (call.created) this.forget(target);
    if (call.alter !== true) return this.apply(declaration, call.signal);
    const fields = { ...declaration?.fields, alter: true };
    return this.applyAgain({ ...declaration, target, fields }, call.signal);
  }

  /** The target is gone, and the node has forgotten its declaration too. */
  forget(target: DeclaredTarget): void {
    this.#claims.delete(keyOf(target));
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  #remember(key: string, claim: Claim | undefined): void {
    this.#claims.delete(key);
    if (claim === undefined) return;
    this.#claims.set(key, claim);
    for (const oldest of this.#claims.keys()) {
      if (this.#claims.size <= limits.declarationsMaxCount) break;
      this.#claims.delete(oldest);
    }
    if (this.#timer !== undefined) return;
    this.#checkedAtMs = this.#parts.clock.wallMs();
    this.#checkLater();
  }

  async #send(declaration: Declaration): Promise<undefined> {
    const attempt = await this.#attemptOf(declaration);
    // A partition without a majority must not hold up the work in the others.
    const isEverywhere = declaration.target.type !== "queue";
    const refusal = await this.#parts.retried((options) =>
      attempt(options).catch((error: unknown) => {
        if (isEverywhere && hasCode(error, "NOQUORUM")) return error;
        throw error;
      }),
    );
    if (refusal !== undefined) throw refusal;
    return undefined;
  }

  async #attemptOf({ target, fields, schedules }: Declaration) {
    const { channel, unready } = this.#parts;
    const { type, name, version } = target;
    const verb = `definition.${type}` as const;
    const optional = {
      version,
      schedules: schedules && (await unready.checked(schedules.encode())),
    };
    const given = { [type]: name, ...fields, ...present(optional) };
    const request = givenRequest(verb, given as RequestOf<typeof verb>);
    return (options?: CallOptions): Promise<undefined> =>
      channel.call(verb, request, options).then(
        () => undefined,
        (error: unknown) => Promise.reject(asNotSupported(error, verb)),
      );
  }

  /** Settings wait for the end of an upgrade. Schedules are a new feature, which is refused. */
  #postpones(error: unknown, { schedules }: Declaration): error is TrubaError {
    if (hasCode(error, "NOTSUPPORTED")) return schedules === undefined;
    return hasCode(error, "NOQUORUM") || this.#parts.isNodeFull(error);
  }

  #checkLater(): void {
    if (this.#isClosed) return;
    this.#timer = checkAfter(this.#parts.clock, limits.declarationCheckMs, () => {
      // After a failure, the next check looks further back.
      void this.#check()
        .catch(() => {})
        .then(() => this.#checkLater());
    });
  }

  async #check(): Promise<void> {
    const { channel, clock } = this.#parts;
    const nowMs = clock.wallMs();
    const withinMs = Math.max(0, nowMs - this.#checkedAtMs) + limits.declarationDoubtMs;
    const { targets } = await channel.call("definition.contested", { withinMs });
    const contested = new Set(targets.map((target) => Object.entries(target).flat().join(" ")));
    const due = [...this.#claims].filter(
      ([key, claim]) => claim.sending === undefined && (claim.isPostponed || contested.has(key)),
    );
    await Promise.all(due.map(([key, claim]) => this.#renew(key, claim)));
    this.#checkedAtMs = nowMs;
  }

  /** Rejects if it is worth another try. After a refusal, the definition's next use reports it. */
  async #renew(key: string, claim: Claim): Promise<void> {
    const fields = { ...claim.fields, ...(claim.isPostponed !== true && { renew: true }) };
    try {
      const attempt = await this.#attemptOf({ ...claim, fields });
      await attempt();
      claim.isPostponed = false;
    } catch (error) {
      if (this.#parts.isTemporary(error)) throw error;
      if (this.#claims.get(key) !== claim || this.#isClosed) return;
      this.#claims.delete(key);
      const { type, name } = claim.target;
      const text = `the definition of ${type} "${name}" does not apply: ${errorText(error)}`;
      this.#parts.logger.warn({}, text);
    }
  }
}

function keyOf({ type, name }: DeclaredTarget): string {
  return `${type} ${name}`;
}

function covers(claim: Declaration, { fields, schedules }: Declaration): boolean {
  for (const name in fields) if (claim.fields[name] !== fields[name]) return false;
  return schedules === undefined || schedules.fingerprint === claim.schedules?.fingerprint;
}

/** Several calls may wait for one declaration, so a signal ends only the wait of its own call. */
function untilAborted<T>(promise: Promise<T>, signal: AbortSignal | undefined): Promise<T> {
  if (signal === undefined) return promise;
  return new Promise((resolve, reject) => {
    const abort = (): void => reject(signal.reason as Error);
    if (signal.aborted) abort();
    onAbort(signal, abort);
    promise.then(resolve, reject).finally(() => offAbort(signal, abort));
  });
}
