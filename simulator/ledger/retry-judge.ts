/** Judges retries: what the ledger saw must be what the operator asked for and the dry run listed. */
import type { RetriedCall } from "../../src/protocol/results/workflow-results.ts";
import {
  type CallId,
  callText,
  type Evidence,
  isSameCall,
  type Retry,
  type Snapshot,
  stepOf,
} from "./evidence.ts";
import type { Ledger, Order, Request } from "./ledger.ts";

export function judgeRetries(evidence: Evidence, ledger: Ledger): void {
  judgeKeys(evidence, ledger);
  judgePayments(evidence, ledger);
  judgeFallbacks(evidence, ledger);
  judgeBookings(evidence, ledger);
  judgeDryRuns(evidence, ledger);
  judgeAttempts(evidence, ledger);
  judgeUuids(evidence, ledger);
}

/** After a plain retry, a run must not fail with the old error of a child that it had not heard. */
export function judgeFailure(evidence: Evidence, id: string, runs: Snapshot): void {
  const retry = evidence.retries.at(-1);
  const { error, cancelRequested } = runs.get(id) ?? {};
  if (retry?.id !== id || (retry.only ?? retry.from) !== undefined || cancelRequested) return;
  for (const { state, child, name } of retry.before.get(id)?.steps ?? []) {
    const old = retry.before.get(child?.id ?? "");
    if (state !== "waiting" || old?.state !== "failed") continue;
    // A child that has undone its work, or has gone on after a failure, needs a retry of its own.
    // So none of its calls is listed.
    const steps = old.steps ?? [];
    const failedAtMs = Math.min(
      ...steps.flatMap((step) => (step.state === "failed" && step.endedAtMs) || []),
    );
    const hasReacted = steps.some(
      (step) => step.type === "undo" || (step.state === "done" && step.startedAtMs >= failedAtMs),
    );
    if (hasReacted && retry.listed.every((entry) => entry.id !== old.id)) continue;
    if (old.error?.message === error?.message && error?.message.startsWith("request"))
      evidence.violate("a retry leaves a failure", `child "${name}" of ${id}`);
  }
}

function judgeKeys(evidence: Evidence, { requests, refunds }: Ledger): void {
  for (const request of requests) {
    const { key, order } = request;
    const other = requests.find((each) => each.key === key && each.order.item !== order.item);
    if (other !== undefined)
      evidence.mixUp(
        { call: order.call, text: `${key}: ${order.item} and ${other.order.item}` },
        "a key has two items",
      );
    const refund = refunds.get(key);
    if (refund !== undefined && retriesBetween(evidence, refund, request).length > 0)
      evidence.violate("a refunded key is used again", `${key} for ${order.item}`);
  }
}

function judgeAttempts(evidence: Evidence, { requests }: Ledger): void {
  const heard = requests.filter(({ end }) => end?.wasHeard() === true);
  for (const request of heard) {
    const { call, attempts = Infinity } = request.order;
    const { length } = heard.filter(
      (each) =>
        each.key === request.key &&
        each.at <= request.at &&
        retriesBetween(evidence, each, request).length === 0,
    );
    const last = evidence.retries.findLast(({ at }) => at < request.at);
    if (length > attempts * (last !== undefined && mayRepeatLater(last, call) ? 2 : 1))
      evidence.violate("a call gets too many attempts", callText(call));
  }
}

/**
 * Going back takes effect once the open children that it repeats have ended. An open task of the run
 * goes on meanwhile, and is repeated if it has failed by then.
 */
function mayRepeatLater({ id, from, listed, before }: Retry, call: CallId): boolean {
  const isOpenTask =
    call.type === "task" && call.id === id && stepOf(before, call)?.state === "waiting";
  const awaitsChild = listed.some(
    ({ type, state, effect }) =>
      type === "child" && state === "open" && effect.startsWith("repeat"),
  );
  return isOpenTask && from !== undefined && awaitsChild;
}

/** A service may use a UUID in place of the key. Only a repeat of an earlier call may change it. */
function judgeUuids(evidence: Evidence, { requests }: Ledger): void {
  const all = requests.filter(({ order }) => order.uuid !== undefined);
  for (const [index, second] of all.entries())
    for (const first of all.slice(0, index)) {
      const { uuid, item } = second.order;
      const mayChange = retriesBetween(evidence, first, second).some(
        (retry) => retry.from !== undefined || repeatsFinished(retry),
      );
      if (first.order.uuid === uuid && first.order.item !== item)
        evidence.violate("a UUID has two items", `${first.order.item} and ${item}`);
      if (first.order.uuid !== uuid && first.key === second.key && !mayChange)
        evidence.violate("a call gets another UUID", callText(second.order.call));
    }
}

function judgePayments(evidence: Evidence, ledger: Ledger): void {
  const latest = new Map<string, Request>();
  for (const effect of [...ledger.effects.values()].toSorted((a, b) => a.at - b.at)) {
    const { item } = effect.order;
    const previous = latest.get(item);
    latest.set(item, effect);
    if (previous === undefined) continue;
    // A task that a finished child has left open may pay after the run that replaces the child.
    const isLate = evidence.retries.some(
      (retry) =>
        retry.at < previous.at &&
        replacesRunOf(retry, effect.order) &&
        !replacesRunOf(retry, previous.order),
    );
    const first = isLate ? effect : previous;
    const retries = evidence.retries.filter(
      (retry) => retry.at < effect.at && (first.at < retry.at || replacesRunOf(retry, first.order)),
    );
    const [reason] = retries.flatMap((retry) => {
      if (isUnrecorded(retry, first.order) && isReported(evidence, first))
        return "after a crash left no record";
      if (!namesRepeat(retry, first.order)) return [];
      if ([first.key, ...runsOf(first.order)].some((key) => ledger.refunds.has(key)))
        return "after a refund";
      if (asksFor(evidence, retry, first.order)) return "on request";
      const mayChange = entriesFor(retry, first.order).some(({ key }) => key === "newIfChanged");
      if (mayChange && retries.some(repeatsFinished)) return "after an earlier result has changed";
      const mayReplace = retry.force === true || retry.from !== undefined;
      return mayReplace && isInCancelledChild(retry, first.order)
        ? "in place of a cancelled child"
        : [];
    });
    if (reason !== undefined) evidence.count(`paid again ${reason}`);
    else evidence.violate("an item is paid twice", `${item}, by a ${first.order.call.type}`);
  }
}

/** A retry may repeat a failure that a fallback has made up for only if its dry run says so. */
function judgeFallbacks(evidence: Evidence, ledger: Ledger): void {
  for (const [number, failedAt] of evidence.fallbacks) {
    const fallback = ledger.effectOf({ item: "", number });
    const failed = ledger.requests.find(({ at }) => at === failedAt);
    if (fallback === undefined || failed === undefined) continue;
    const second = ledger.requests.find(
      ({ at, order }) => at > Math.max(fallback.at, failed.at) && order.item === failed.order.item,
    );
    if (second === undefined || ledger.refunds.has(fallback.key)) continue;
    const { call } = failed.order;
    const retries = evidence.retries.filter(({ at }) => failed.at < at && at < second.at);
    const isNamed = (retry: Retry): boolean =>
      (runsOf(failed.order).includes(retry.id) &&
        retry.warning?.includes("has gone on") === true) ||
      entriesFor(retry, fallback.order).some(({ key }) => key !== "same");
    if (retries.some(isNamed)) evidence.count("repeated after its fallback, with a warning");
    else evidence.violate("a handled failure is repeated without a warning", callText(call));
  }
}

/** A booking reaches the ledger through a queue, so only the number of repeats is known. */
function judgeBookings(evidence: Evidence, ledger: Ledger): void {
  const orders = [...ledger.bookings.values()];
  for (const { item } of orders) {
    const same = orders.filter((order) => order.item === item);
    const repeats = evidence.retries.filter((retry) =>
      same.some((order) => entriesFor(retry, order).length > 0),
    );
    if (same.length > 1 + repeats.length) evidence.violate("an item is booked twice", item);
  }
}

function judgeDryRuns(evidence: Evidence, { requests }: Ledger): void {
  const sharesNames = requests.some(({ order }) => order.call.name.includes("#"));
  const latest = new Map<string, Request>();
  for (const request of requests) {
    const { call, item } = request.order;
    const first = latest.get(callText(call));
    latest.set(callText(call), request);
    if (first?.order.item !== item) continue;
    // A child that is being replaced may send its request again, and the new run may have its id.
    const oldest = requests.find(({ key }) => key === first.key) ?? first;
    const replacing = retriesBetween(evidence, oldest, first).filter(
      (retry) => first.key !== request.key && replacesRunOf(retry, first.order),
    );
    const retries = [...replacing, ...retriesBetween(evidence, first, request)];
    const renewsUnlisted = (retry: Retry): boolean =>
      isUnrecorded(retry, first.order) && (repeatsFinished(retry) || isReported(evidence, first));
    if (retries.some(renewsUnlisted)) continue;
    const keys = retries.flatMap((retry) => entriesFor(retry, first.order)).map(({ key }) => key);
    const hasEnded = retries.some(({ before }) => stepOf(before, call)?.state === "done");
    if (hasEnded && keys.length === 0) evidence.violate("a dry run omits a repeat", callText(call));
    const isReplaced = retries.some((retry) => replacesRunOf(retry, first.order));
    const mayChange =
      sharesNames ||
      evidence.retries.some((retry) => retry.at < request.at && repeatsFinished(retry));
    const isWrong =
      first.key === request.key
        ? keys.includes("new") && !isReplaced
        : !keys.includes("new") && !(mayChange && keys.includes("newIfChanged"));
    if (isWrong) evidence.violate("a dry run is wrong about a key", callText(call));
    if (keys.length > 0)
      evidence.count(`repeats with ${first.key === request.key ? "the same" : "a new"} key`);
  }
}

function retriesBetween({ retries }: Evidence, first: Request, second: Request): Retry[] {
  return retries.filter(({ at }) => first.at < at && at < second.at);
}

/** The entries of a dry run which say that the call runs again, alone or with its whole run. */
function entriesFor({ listed }: Retry, { call, path }: Order): RetriedCall[] {
  const calls = [call, ...path.filter(({ type }) => type === "child")];
  return listed.filter(
    (entry) => entry.effect.startsWith("repeat") && calls.some((each) => isSameCall(each, entry)),
  );
}

/** Whether the dry run gives the call a new key. It can name only the child if the call has no record. */
function namesRepeat(retry: Retry, order: Order): boolean {
  const isRecorded = stepOf(retry.before, order.call) !== undefined;
  return entriesFor(retry, order).some(
    (entry) => entry.key !== "same" && (!isRecorded || isSameCall(entry, order.call)),
  );
}

/** Whether the request itself, whatever its dry run says, asks to pay the order again. */
function asksFor(evidence: Evidence, retry: Retry, order: Order): boolean {
  const { id, only, from, before } = retry;
  const calls = [...order.path, order.call].filter((call) => call.id === id);
  const isNamed = ({ type, name }: Omit<CallId, "id">): boolean =>
    (only ?? [from]).some((each) => each === name || each === `${type}:${name}`);
  const named = (before.get(id)?.steps ?? []).filter(
    (step) => step.state !== "skipped" && isNamed(step),
  );
  if (from === undefined) return calls.some(isNamed) && repeatsFinished(retry);
  // The times in `get` no longer give the order after `only`, or for a call that `from` has kept.
  const wasKept = (entry: RetriedCall): boolean =>
    entry.effect === "keepOrSetAside" && calls.some((call) => isSameCall(call, entry));
  const isReordered = evidence.retries.some(
    (each) => each.at < retry.at && (each.only !== undefined || each.listed.some(wasKept)),
  );
  if (calls.some(isNamed) || isReordered || !retry.hasExactTimes) return true;
  const startedAtMs = stepOf(before, calls.at(-1) ?? order.call)?.startedAtMs ?? Infinity;
  // Going back also does the undone work again, and so whatever has followed it.
  const undone = retry.listed.flatMap((call) => {
    const name = call.type === "step" ? call.name : call.name.replace(/#|$/, ` (${call.type})$&`);
    const undo = call.id === id ? stepOf(before, { id, type: "undo", name }) : undefined;
    // A step whose worker was lost has no end. It was over when its undo began.
    return undo ? { endedAtMs: stepOf(before, call)?.endedAtMs ?? undo.startedAtMs } : [];
  });
  return [...named, ...undone].some(({ endedAtMs = Infinity }) => startedAtMs >= endedAtMs);
}

function runsOf({ call, path }: Order): string[] {
  return [...path, call].map(({ id }) => id);
}

/** Such a child goes on until the cancel reaches it, so it may still pay after the retry. */
function replacesRunOf(retry: Retry, order: Order): boolean {
  return entriesFor(retry, order).some((entry) =>
    runsOf(order).includes(stepOf(retry.before, entry)?.child?.id ?? ""),
  );
}

function isInCancelledChild({ before }: Retry, order: Order): boolean {
  return runsOf(order).some((id) => before.get(id)?.cancelRequested);
}

/** No dry run can list a step whose worker was lost before it had written anything about it. */
function isUnrecorded(retry: Retry, { call }: Order): boolean {
  return call.id === retry.id && stepOf(retry.before, call) === undefined;
}

function isReported({ reports }: Evidence, { key }: Request): boolean {
  return reports.some(({ message }) => message.endsWith(`its former key ${key}`));
}

/** Another result gives new keys to the unfinished calls after it. */
function repeatsFinished({ listed }: Retry): boolean {
  return listed.some(({ state, effect }) => state === "done" && effect === "repeat");
}
