/** The kinds of sessions, and their sessions by state. */
import type { KindStatus } from "../../src/protocol/cluster-status.ts";
import { type Address, href, oneOf } from "../address.ts";
import { useStatus } from "../node-context.ts";
import { Badge, Card, Empty, Loaded, Tabs, Title } from "../parts/layout.tsx";
import { Find } from "../parts/search.tsx";
import { type Column, CountLink, Pager, Table, rowsPerPage } from "../parts/table.tsx";
import { State, Time } from "../parts/value.tsx";
import { usePolled } from "../polling.ts";
import { capitalized, sum } from "../text.ts";
import { type Answer, call } from "../verbs.ts";
import { ChangedSettings } from "./declared.tsx";
import { HandlerNotice } from "./handler-notice.tsx";
import { Session } from "./session.tsx";

const states = ["active", "stored", "dead"] as const;

export function Sessions({ path: [session], query }: Address) {
  const { kinds } = useStatus();
  if (session !== undefined) return <Session session={session} />;
  const { kind } = query;
  return (
    <>
      <Title parents={kind === undefined ? [] : [["Sessions", href(["sessions"])]]}>
        {kind ?? "Sessions"}
      </Title>
      {kind !== undefined && <HandlerNotice source="kind" name={kind} />}
      {kind !== undefined && <ChangedSettings type="kind" name={kind} />}
      {kind === undefined && kinds.length > 0 && (
        <Card>
          <Table label="Kinds" rows={kinds} keyOf={(row) => row.kind} columns={kindColumns} />
        </Card>
      )}
      <SessionList query={query} />
    </>
  );
}

const kindColumns: readonly Column<KindStatus>[] = [
  {
    title: "Kind",
    class: "name",
    cell: ({ kind, closed }) => (
      <>
        <a href={href(["sessions"], { kind })}>{kind}</a> {closed && <Badge>closed</Badge>}
      </>
    ),
  },
  ...states.map((state) => ({
    title: capitalized(state),
    class: "number",
    cell: (row: KindStatus) => (
      <CountLink
        count={row[state]}
        href={href(["sessions"], { kind: row.kind, state })}
        bad={state === "dead"}
      />
    ),
  })),
];

function SessionList({ query }: Pick<Address, "query">) {
  const status = useStatus();
  const { kind, after } = query;
  const state = oneOf(states, query["state"]);
  const counts =
    kind === undefined ? status.sessions : status.kinds.find((each) => each.kind === kind);
  const request = { kind, state, after, count: rowsPerPage + 1 };
  const polled = usePolled((signal) => call("session.list", request, signal), [request]);
  const to = (page: { after?: string | undefined }) => href(["sessions"], { kind, state, ...page });
  return (
    <Card>
      <Tabs
        label="States"
        tabs={[undefined, ...states].map((each) => ({
          title: capitalized(each ?? "all"),
          href: href(["sessions"], { kind, state: each }),
          isCurrent: each === state,
          count: counts && (each ? counts[each] : sum(states.map((one) => counts[one]))),
        }))}
      />
      <Find label="Session id" hrefOf={(session) => href(["sessions", session])} />
      <Loaded polled={polled} missing={<Empty>There is no such kind.</Empty>}>
        {({ sessions }) => (
          <>
            {sessions.length === 0 ? (
              <Empty>
                There are no {state} sessions. Open one with{" "}
                <code>db.sessions("cart").start(…)</code>; it is listed until it is done.
              </Empty>
            ) : (
              <Table
                label="Sessions"
                rows={sessions.slice(0, rowsPerPage)}
                keyOf={(row) => row.session}
                columns={columns}
              />
            )}
            <Pager
              links={{
                First: after !== undefined && to({}),
                Next:
                  sessions.length > rowsPerPage &&
                  to({ after: sessions[rowsPerPage - 1]?.session }),
              }}
            />
          </>
        )}
      </Loaded>
    </Card>
  );
}

const columns: readonly Column<Answer<"session.list">["sessions"][number]>[] = [
  {
    title: "Session",
    class: "fill",
    cell: ({ session, lastError }) => (
      <>
        <a href={href(["sessions", session])}>{session}</a>
        {lastError !== undefined && <span class="line bad">{lastError}</span>}
      </>
    ),
  },
  { title: "Kind", class: "short minor", cell: ({ kind }) => kind },
  { title: "State", cell: ({ state }) => <State state={state} /> },
  { title: "Deliveries", class: "number minor", cell: ({ repeats }) => repeats },
  { title: "Opened", class: "number minor", cell: ({ createdAtMs }) => <Time ms={createdAtMs} /> },
  {
    title: "Due",
    class: "number minor",
    cell: ({ state, dueAtMs }) => <Time ms={state === "stored" ? dueAtMs : 0} />,
  },
];
