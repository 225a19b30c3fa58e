/** The vector clocks as a table: how many transactions of each author each member holds. */
import type { DocumentStatus, MemberStatus, VectorClock } from "../../src/protocol/documents.ts";
import { Card, Empty } from "../parts/layout.tsx";
import { type Column, Table } from "../parts/table.tsx";
import { counted, countText } from "../text.ts";
import { hasDiverged, heldCount } from "./agreement.tsx";
import { memberKindText, shortHash } from "./document-text.ts";

const authorsMaxCount = 24;

interface ClockRow {
  /** Absent in the last row, which counts the transactions that all members hold. */
  readonly member?: MemberStatus;
  readonly vclock: VectorClock | null;
}

export function Clocks({ status }: { status: DocumentStatus }) {
  const { view } = status;
  const rows: ClockRow[] = status.members.map((member) => ({
    member,
    vclock: member.kind === "self" ? view.vclock : member.vclock,
  }));
  const reported = rows.map(({ vclock }) => vclock).filter((vclock) => vclock !== null);
  const authors = [...new Set(reported.flatMap(Object.keys))].sort();
  const shown = authors.slice(0, authorsMaxCount);
  const countsOf = (author: string) => reported.map((vclock) => heldCount(vclock, author));
  const least = Object.fromEntries(shown.map((author) => [author, Math.min(...countsOf(author))]));
  if (reported.length > 1) rows.push({ vclock: least });
  const columnOf = (author: string): Column<ClockRow> => ({
    title: `From ${author}`,
    class: "number",
    cell: ({ vclock }) =>
      vclock ? (
        <Held count={heldCount(vclock, author)} most={Math.max(...countsOf(author))} />
      ) : (
        <span class="quiet">unknown</span>
      ),
  });
  return (
    <Card title="Clocks" note="transactions that each member holds">
      {authors.length === 0 ? (
        <Empty>No transactions yet.</Empty>
      ) : (
        <Table
          label="Vector clocks"
          rows={rows}
          keyOf={({ member }) => member?.source ?? ""}
          columns={[
            { title: "Member", class: "name", cell: memberCell },
            ...shown.map(columnOf),
            {
              title: "Hash",
              class: "number",
              cell: ({ member }) => member && <Hash member={member} status={status} />,
            },
          ]}
        />
      )}
      {authors.length > shown.length && (
        <p class="quiet">Not shown: {counted(authors.length - shown.length, "more author")}.</p>
      )}
    </Card>
  );
}

function memberCell({ member }: ClockRow) {
  return (
    <>
      {member?.source ?? "Held by all"}
      <small>{member ? memberKindText(member) : "that reported"}</small>
    </>
  );
}

function Held({ count, most }: { count: number; most: number }) {
  const lag = most - count;
  return (
    <div data-lag={lag === 0 ? undefined : lag < 10 ? "small" : lag < 1_000 ? "medium" : "large"}>
      {countText(count)}
      <small>{lag === 0 ? "all" : `${countText(lag)} behind`}</small>
    </div>
  );
}

function Hash({ member, status }: { member: MemberStatus; status: DocumentStatus }) {
  const hash = member.kind === "self" ? status.view.hash : member.hash;
  if (hash === null) return <span class="quiet">unknown</span>;
  const differs = hasDiverged(member, status);
  return (
    <div class={differs ? "bad" : undefined}>
      <code title={hash}>{shortHash(hash)}</code>
      {differs && <b> DIFFERS</b>}
      {!differs && hash !== status.view.hash && <small>not yet the same</small>}
    </div>
  );
}
