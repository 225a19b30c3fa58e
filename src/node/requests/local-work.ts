/**
 * Keeps the running work of one process that shares the data directory. Its socket closes when the
 * process ends, so until then the worker is alive, even if a handler blocks it and it cannot renew.
 *
 * Only the process knows which of its deliveries have begun, and it cannot be asked while it is
 * blocked. So it names each one before the handler starts. All its other leases expire as usual.
 *
 *     state of named work              action
 *     half of its lease is left        tell the process that it is late
 *     a quarter is left                renew it
 *     its timeout has passed           tell the process; if it does not answer, fail the work
 *
 * A process that is told answers by naming its running work anew, so stale entries never last.
 */
import { limits } from "../../base/limits.ts";
import type { Clock, Timer } from "../../base/time/clock.ts";
import type { Owner } from "../../machines/owner.ts";
import { parseSessionId, sessionSlot } from "../../machines/sessions/session-id.ts";
import type { RunningWork } from "../../protocol/channel.ts";
import { handlerTimeoutText } from "../../protocol/reason.ts";
import type { AnyRequest } from "../../protocol/verbs/requests.ts";
import { slotOfAscii } from "../../slots/slots.ts";
import type { Requests } from "./requests.ts";

interface Entry {
  readonly work: RunningWork;
  readonly slot: number;
  /** When it was named, by the monotonic clock. */
  readonly sinceMs: number;
}

/** Less than the pause of deadlines after a stall of the node, and than half of any lease. */
const firstCheckMs = 40;
const checkMaxMs = 1_000;

export class LocalWork {
  readonly #requests: Requests;
  readonly #clock: Clock;
  readonly #owner: Owner;
  #entries: Entry[] = [];
  /** A session is named again for each step, whose timeout replaces the former one. */
  readonly #ofSession = new Map<string, Entry>();
  #timer: Timer | undefined;
  #isCheckingSoon = false;

  constructor(requests: Requests, clock: Clock, owner: Owner) {
    this.#requests = requests;
    this.#clock = clock;
    this.#owner = owner;
  }

  /** Throws TrubaError BADSESSION. */
  add(work: RunningWork): void {
    const slot = "task" in work ? slotOfAscii(work.queue) : sessionSlot(work.session);
    const entry = { work, slot, sinceMs: this.#clock.monotonicMs() };
    this.#entries.push(entry);
    if ("session" in work) this.#ofSession.set(work.session, entry);
    if (!this.#isCheckingSoon) this.#checkAfter(firstCheckMs);
    this.#isCheckingSoon = true;
  }

  clear(): void {
    this.#entries = [];
    this.#ofSession.clear();
    this.#timer?.cancel();
    this.#isCheckingSoon = false;
  }

  /** Also call it when log time has jumped. */
  check(): void {
    const nowMs = this.#requests.logTimeMs;
    let nextMs = checkMaxMs;
    this.#entries = this.#entries.filter((entry) => {
      const { work } = entry;
      if ("session" in work && this.#ofSession.get(work.session) !== entry) return false;
      const endsAtMs = this.#endsAtMs(entry);
      if (endsAtMs === undefined || this.#maybeTimeOut(entry)) {
        if ("session" in work) this.#ofSession.delete(work.session);
        return false;
      }
      const leftMs = endsAtMs - nowMs;
      if (leftMs < work.leaseMs / 2) this.#requests.owners.noteLate(this.#owner);
      if (leftMs < work.leaseMs / 4) this.#send(renewalOf(work));
      nextMs = Math.min(nextMs, work.leaseMs / 10, Math.max(work.timeoutMs ?? Infinity, 500) / 4);
      return true;
    });
    this.#isCheckingSoon = false;
    if (this.#entries.length > 0) this.#checkAfter(nextMs);
  }

  #checkAfter(delayMs: number): void {
    this.#timer?.cancel();
    this.#timer = this.#clock.after(Math.ceil(delayMs), () => this.check());
  }

  /** A process that answers enforces the timeout itself, and may only be waiting to store a result. */
  #maybeTimeOut({ work, sinceMs }: Entry): boolean {
    const { timeoutMs } = work;
    if (timeoutMs === undefined || this.#clock.monotonicMs() - sinceMs < timeoutMs) return false;
    if (this.#requests.owners.noteLate(this.#owner) < limits.timeoutGraceMs) return false;
    const reason = `${handlerTimeoutText(timeoutMs)}, and its process does not respond`;
    if ("task" in work) {
      const { queue, task, lease } = work;
      this.#send({ verb: "queue.nack", request: { queue, leases: [{ task, lease }], reason } });
    } else if (!work.isRun) {
      const { session, epoch } = work;
      this.#send({ verb: "session.store", request: { session, epoch, reason } });
    }
    // Only its worker can record the failure of a step. So a run is left to its silence timeout.
    return true;
  }

  /** `undefined` if the delivery has ended. */
  #endsAtMs({ work, slot }: Entry): number | undefined {
    const { local } = this.#requests.routeOf(slot);
    if (local?.hasState !== true) return Infinity;
    if ("task" in work) return local.stack.queues.leaseEndsAtMs(work.task, work.lease);
    const session = local.stack.sessions.rowOf(parseSessionId(work.session).number);
    return session?.state === "active" && session.epoch === work.epoch
      ? session.dueAtMs
      : undefined;
  }

  #send({ verb, request }: AnyRequest): void {
    this.#requests.call(verb, request, { owner: this.#owner }).catch(() => {
      // A renewal is repeated at the next check. Work that has timed out returns when it expires.
    });
  }
}

function renewalOf(work: RunningWork): AnyRequest {
  if ("session" in work)
    return { verb: "session.touch", request: { session: work.session, epoch: work.epoch } };
  const { queue, task, lease, leaseMs } = work;
  return { verb: "queue.extend", request: { queue, leases: [{ task, lease }], leaseMs } };
}
