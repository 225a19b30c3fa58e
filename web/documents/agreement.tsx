/** Shows whether all members agree on the document, which ones differ, and its statistics. */
import { sizeText } from "../../src/base/size.ts";
import type { DocumentStatus, MemberStatus, VectorClock } from "../../src/protocol/documents.ts";
import { useNowMs } from "../node-context.ts";
import { Badge, Card, Facts, Notice } from "../parts/layout.tsx";
import { counted, countText, relativeText, sum } from "../text.ts";
import { shortHash } from "./document-text.ts";
import type { Peers } from "./requests.ts";

const badges = {
  converged: ["good", "✓"],
  "not heard": ["mild", "?"],
  "catching up": ["mild", "↻"],
  DIVERGED: ["bad", "✕"],
} as const;

export function Agreement({ status, links, isStale }: Peers & { isStale: boolean }) {
  if (status === undefined)
    return <Notice mild>This document does not exist yet. Its first patch creates it.</Notice>;
  const { agreement } = status;
  const [tone, sign] = badges[agreement];
  const reason = reasonText(status, links);
  return (
    <>
      {agreement === "DIVERGED" && <Notice>DIVERGED: {reason}</Notice>}
      <Card>
        <div class="agreement">
          <div>
            <span role="status" aria-label="Agreement">
              {isStale ? (
                <Badge>? unknown</Badge>
              ) : (
                <Badge tone={tone}>{`${sign} ${agreement}`}</Badge>
              )}
            </span>
            <p>
              {isStale
                ? `It was ${agreement} when the node last responded.`
                : agreement !== "DIVERGED" && reason}
            </p>
          </div>
          <Figures status={status} />
        </div>
      </Card>
    </>
  );
}

/** Lists the first three items, as in `a, b, c and 2 more`. */
export function abbreviatedList(items: readonly string[]): string {
  const more = items.length > 3 ? ` and ${countText(items.length - 3)} more` : "";
  return items.slice(0, 3).join(", ") + more;
}

/** A source's count. Users choose source names, so inherited properties must be ignored. */
export function heldCount(vclock: VectorClock, source: string): number {
  return Object.hasOwn(vclock, source) ? (vclock[source] ?? 0) : 0;
}

/** How many transactions of `all` are missing from `held`. */
function lagOf({ held, all }: { held: VectorClock; all: VectorClock }): number {
  const lags = Object.entries(all).map(([source, count]) => count - heldCount(held, source));
  return sum(lags.filter((lag) => lag > 0));
}

function lagTexts({ source, vclock }: MemberStatus, own: VectorClock): string[] {
  if (vclock === null) return [];
  const behind = lagOf({ held: vclock, all: own });
  const ahead = lagOf({ held: own, all: vclock });
  return [
    behind > 0 && `${source} lacks ${counted(behind, "transaction")}`,
    ahead > 0 && `${source} has ${counted(ahead, "transaction")} that this node lacks`,
  ].filter((text) => text !== false);
}

/** Whether the member has the same transactions as this node but a different hash. */
export function hasDiverged(member: MemberStatus, { view }: DocumentStatus): boolean {
  if (member.kind === "self" || member.hash === null || member.vclock === null) return false;
  return member.hash !== view.hash && lagTexts(member, view.vclock).length === 0;
}

function reasonText(status: DocumentStatus, links: Peers["links"]): string {
  const { agreement, members, view } = status;
  const others = members.filter(({ kind }) => kind === "truba");
  const silent = others.filter(({ vclock }) => vclock === null).map(({ source }) => source);
  const silence =
    silent.length > 0 ? ` No contact since this node started: ${silent.join(", ")}.` : "";
  const reporting = others.length - silent.length;
  const same = `${countText(reporting + 1)} members hold the same transactions and the same hash.`;
  if (agreement === "DIVERGED") {
    const hashes = others
      .filter((member) => hasDiverged(member, status))
      .map(({ source, hash }) => `${source} has ${shortHash(hash ?? "")}`);
    const differing = hashes.join(", ") || "another member has a different one";
    return `${status.source} has the hash ${shortHash(view.hash)}, but ${differing} for the same transactions. Trust neither until you know which one is wrong.`;
  }
  if (agreement === "catching up") {
    const lags = others.flatMap((member) => lagTexts(member, view.vclock));
    return `${abbreviatedList(lags) || "Not all members have reported what they hold"}.${silence}`;
  }
  if (agreement === "not heard") {
    const known = reporting === 0 ? "No other member has reported what it holds." : same;
    return known + (silence || " A configured peer has not reported its name.");
  }
  if (others.length === 0) return "No other Truba node holds the document.";
  // A member without a direct link may be reachable through any link that is up.
  const up = links.filter(({ state }) => state === "up").map(({ source }) => source);
  const away = others
    .map(({ source }) => source)
    .filter((name) => !up.includes(name))
    .filter((name) => up.length === 0 || links.some(({ source }) => source === name));
  if (away.length === 0) return same;
  return `${same} Not connected, and may have newer changes: ${away.join(", ")}.`;
}

function Figures({ status }: { status: DocumentStatus }) {
  const { view, frontier, lenient, redone, redoneLongest } = status;
  const { forged, evicted, malformed } = status.refused;
  const refusals = forged + evicted + malformed;
  const nowMs = useNowMs();
  const modeHint = `A peer's replace of a missing member ${lenient ? "adds it" : "is rejected"}.`;
  const redoneHint = `Transactions applied again because an earlier one arrived late; at most ${countText(redoneLongest)} at a time.`;
  const refusedHint = `${forged} forged, ${evicted} from evicted members, ${malformed} malformed`;
  const finalText = frontier ? relativeText(Math.min(frontier.ms, nowMs), nowMs) : "nothing yet";
  return (
    <Facts
      facts={[
        ["Hash", hinted(shortHash(view.hash), view.hash)],
        ["Transactions", countText(view.transactions)],
        ["Tentative", countText(view.transactions - view.final)],
        ["Rejected", countText(view.rejected)],
        ["Final up to", hinted(finalText, "Finality needs a report from every member.")],
        ["Writes as", status.source],
        ["Mode", hinted(lenient ? "lenient" : "strict", modeHint)],
        ["In memory", sizeText(status.stateBytes)],
        ["History", sizeText(status.historyBytes)],
        ["Redone", hinted(countText(redone), redoneHint)],
        ["Refused", refusals === 0 ? undefined : hinted(countText(refusals), refusedHint)],
      ]}
    />
  );
}

function hinted(text: string, hint: string) {
  return <span title={hint}>{text}</span>;
}
