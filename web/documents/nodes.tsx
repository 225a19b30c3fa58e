/** Shows the links to other nodes and the document's members, and lets an admin evict a member. */
import { sizeText } from "../../src/base/size.ts";
import type { LinkStatus } from "../../src/documents/vocabulary.ts";
import type { DocumentStatus, MemberStatus } from "../../src/protocol/documents.ts";
import { sendForJson } from "../http.ts";
import { useNowMs, useRole } from "../node-context.ts";
import { Action } from "../parts/action.tsx";
import { Badge, Card, Empty } from "../parts/layout.tsx";
import { Table } from "../parts/table.tsx";
import { counted, countText, relativeText, spanText } from "../text.ts";
import { heldCount } from "./agreement.tsx";
import { memberKindText } from "./document-text.ts";
import { LinkMap, linkStateText } from "./link-map.tsx";
import { type Peers, documentUrl } from "./requests.ts";

/**
 * Clock skew of at least this much is highlighted. Nodes still agree on the order despite it.
 */
const skewNoticedMs = 1_000;

export function Nodes({ status, links }: Peers) {
  const up = links.filter(({ state }) => state === "up").length;
  return (
    <Card title="Nodes" note={links.length > 0 && `${up} of ${counted(links.length, "link")} up`}>
      <LinkMap status={status} links={links} />
      {links.length === 0 ? (
        <Empty>
          No links. Connect to other nodes with <code>--document-peers HOST:PORT</code>.
        </Empty>
      ) : (
        <Links links={links} />
      )}
      {links
        .filter(({ trouble }) => trouble !== "")
        .map(({ source, address, trouble }) => (
          <p class="bad">
            <b>{source ?? address}:</b> {trouble}
          </p>
        ))}
      {status && status.members.length > 1 && <Members status={status} />}
    </Card>
  );
}

function Links({ links }: Pick<Peers, "links">) {
  const nowMs = useNowMs();
  const stateCell = (link: LinkStatus) => (
    <>
      <Badge tone={link.state === "up" ? "good" : "bad"}>{linkStateText(link)}</Badge>
      {link.state === "up" && <small>for {spanText(Math.max(0, nowMs - link.sinceMs))}</small>}
      {link.retryInMs !== null && <small>retry in {spanText(Math.max(0, link.retryInMs))}</small>}
    </>
  );
  return (
    <Table
      label="Links"
      rows={links}
      keyOf={({ address, direction }) => `${direction} ${address}`}
      columns={[
        { title: "Link to", class: "name", cell: peerCell },
        { title: "State", class: "short", cell: stateCell },
        { title: "Round trip", class: "number", cell: roundTripCell },
        { title: "Backlog", class: "number", cell: backlogCell },
        {
          title: "Sent",
          class: "number",
          cell: (link) => <Traffic count={link.transactionsSent} bytes={link.bytesSent} />,
        },
        {
          title: "Received",
          class: "number",
          cell: (link) => <Traffic count={link.transactionsReceived} bytes={link.bytesReceived} />,
        },
      ]}
    />
  );
}

function peerCell({ source, address, kind, direction }: LinkStatus) {
  return (
    <>
      {source ?? address}
      <small>
        {{ truba: "Truba", plain: "plain peer", unknown: "unknown kind" }[kind]}, {direction}
      </small>
      {source !== null && <small>{address}</small>}
    </>
  );
}

function roundTripCell({ roundTripMs, skewMs }: LinkStatus) {
  return (
    <>
      {roundTripMs === null ? "–" : spanText(roundTripMs)}
      {skewMs !== null && (
        <small class={Math.abs(skewMs) >= skewNoticedMs ? "noticed" : undefined}>
          clock {skewMs < 0 ? "−" : "+"}
          {spanText(Math.abs(skewMs))}
        </small>
      )}
    </>
  );
}

function backlogCell({ backlog }: LinkStatus) {
  return <span class={backlog > 0 ? "noticed" : undefined}>{countText(backlog)}</span>;
}

function Traffic({ count, bytes }: { count: number; bytes: number }) {
  return (
    <>
      {countText(count)}
      <small>{sizeText(bytes)}</small>
    </>
  );
}

function Members({ status }: { status: DocumentStatus }) {
  const nowMs = useNowMs();
  const heard = ({ kind, heardMs }: MemberStatus): string => {
    if (kind === "self") return "–";
    return heardMs === null ? "not since startup" : relativeText(Math.min(heardMs, nowMs), nowMs);
  };
  return (
    <>
      <h3>Members of this document</h3>
      <Table
        label="Members"
        rows={status.members}
        keyOf={({ source }) => source}
        columns={[
          { title: "Name", cell: ({ source }) => source },
          { title: "Kind", cell: memberKindText },
          { title: "Last heard", cell: heard },
          useRole("admin") && {
            title: "Actions",
            class: "number",
            cell: ({ kind, source }) =>
              kind === "truba" && <Evict status={status} source={source} />,
          },
        ]}
      />
    </>
  );
}

function Evict({ status: { name, view }, source }: { status: DocumentStatus; source: string }) {
  const held = counted(heldCount(view.vclock, source), "transaction");
  const confirmation = {
    label: `Type ${source} to confirm`,
    hint: "The eviction completes when the other members agree. Closing this dialog does not cancel it.",
    read: (typed: string): void => {
      if (typed !== source) throw new Error(`To evict this member, type its name: ${source}`);
    },
  };
  const evict = async (): Promise<string> => {
    const { cut } = await sendForJson<{ cut: number }>(documentUrl(name, "/evict"), {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify({ source }),
    });
    return `Evicted ${source}. All nodes reject its transactions above ${countText(cut)}.`;
  };
  return (
    <Action
      label={`Evict ${source}…`}
      role="admin"
      destructive
      ask={{
        title: `Evict ${source} from ${name}?`,
        text: `Evict a member only if it is permanently lost and is blocking finality. This node holds ${held} from ${source}. Transactions that any remaining member holds are kept; all later ones are rejected permanently. If the member returns, it takes a new name and reissues the transactions that the others never received. This cannot be undone.`,
        fields: { confirmation },
        submit: `Evict ${source}`,
      }}
      run={evict}
    >
      Evict…
    </Action>
  );
}
