/** The list of schedules, and a single schedule with its payload. */
import { durationText } from "../../src/base/time/duration.ts";
import type { ScheduleInfo } from "../../src/protocol/results/schedule-results.ts";
import { type Address, href, oneOf, scheduleHref, targetOf, targetTypes } from "../address.ts";
import { Action } from "../parts/action.tsx";
import { Badge, Card, Empty, Facts, Loaded, Missing, Notice, Title } from "../parts/layout.tsx";
import { type Column, Pager, Table, rowsPerPage } from "../parts/table.tsx";
import { BytesBlock, State, Time } from "../parts/value.tsx";
import { usePolled } from "../polling.ts";
import { countText, timeText } from "../text.ts";
import { call } from "../verbs.ts";
import { EditedSchedule } from "./declared.tsx";
import { EditSchedule } from "./schedule-form.tsx";
import { profileFacts } from "./task-profile.ts";

export function Schedules({ path: [type, target, schedule], query }: Address) {
  const targetType = oneOf(targetTypes, type);
  if (targetType === undefined || target === undefined || schedule === undefined)
    return <ScheduleList after={query["after"]} />;
  return <Schedule name={{ schedule, [targetType]: target }} />;
}

function ScheduleList({ after }: { after: string | undefined }) {
  const polled = usePolled(
    async (signal) => {
      const { schedules } = await call("schedule.list", { after, count: rowsPerPage }, signal);
      // A page includes every schedule that shares its last name, so it may exceed `count`.
      const last = schedules.length < rowsPerPage ? undefined : schedules.at(-1)?.schedule;
      return { schedules, last };
    },
    [after],
  );
  return (
    <>
      <Title>Schedules</Title>
      <Card>
        <Loaded polled={polled}>
          {({ schedules, last }) => (
            <>
              {schedules.length === 0 ? (
                <Empty>
                  There are no {after !== undefined && "further"} schedules. Create one in code, or
                  with <code>truba schedule create NAME --queue QUEUE --cron "0 3 * * *"</code>.
                </Empty>
              ) : (
                <Table label="Schedules" rows={schedules} keyOf={scheduleHref} columns={columns} />
              )}
              <Pager
                links={{
                  First: after !== undefined && href(["schedules"]),
                  Next: last !== undefined && href(["schedules"], { after: last }),
                }}
              />
            </>
          )}
        </Loaded>
      </Card>
    </>
  );
}

const columns: readonly Column<ScheduleInfo>[] = [
  {
    title: "Schedule",
    class: "name",
    cell: (row) => (
      <>
        <a href={scheduleHref(row)}>{row.schedule}</a> <Badges info={row} />
      </>
    ),
  },
  { title: "Target", class: "minor", cell: (row) => <Target info={row} /> },
  {
    title: "When",
    class: "minor",
    cell: (row) => (
      <>
        <When info={row} />
        {row.overlap !== undefined && <small class="line">skips overlaps</small>}
      </>
    ),
  },
  { title: "Last run", class: "number minor", cell: (row) => <Time ms={row.lastAtMs} /> },
  { title: "Next run", class: "number", cell: (row) => <Time ms={row.nextAtMs} /> },
  { title: "Actions", class: "buttons", cell: (row) => <ScheduleActions info={row} /> },
];

function Schedule({ name }: { name: { schedule: string } }) {
  const polled = usePolled((signal) => call("schedule.get", name, signal), [name]);
  const { value } = polled;
  return (
    <>
      <Title
        parents={[["Schedules", href(["schedules"])]]}
        badges={value && <Badges info={value} />}
        actions={value && <ScheduleActions info={value} isEditable={value.atMs === null} />}
      >
        {name.schedule}
      </Title>
      <Loaded polled={polled} missing={<Missing>There is no such schedule.</Missing>}>
        {(info) => (
          <>
            <EditedSchedule info={info} />
            {info.error !== null && (
              <Notice>
                The schedule cannot fire: its target returns {info.error}. It keeps retrying, so fix
                the <Target info={info} />.
              </Notice>
            )}
            <Card>
              <Facts
                facts={[
                  ["Target", <Target info={info} />],
                  ["When", <When info={info} />],
                  ["Next run", <Time ms={info.nextAtMs} exact />],
                  ["Last run", <Time ms={info.lastAtMs} exact />],
                  ["Scheduled runs so far", countText(info.firings)],
                  ["Catches up", info.catchUp],
                  ["Overlap", info.overlap],
                  ["Waits for", info.unfinished && <Unfinished info={info} id={info.unfinished} />],
                  ["Skipped so far", info.skipped && countText(info.skipped)],
                  [
                    "Last skipped",
                    info.lastSkippedAtMs ? <Time ms={info.lastSkippedAtMs} exact /> : undefined,
                  ],
                  ...profileFacts(info),
                ]}
              />
            </Card>
            <Card title="Payload">
              <BytesBlock label="Payload" base64={info.payload} />
            </Card>
          </>
        )}
      </Loaded>
    </>
  );
}

function Badges({ info: { state, error, unfinished } }: { info: ScheduleInfo }) {
  return (
    <>
      {state !== "active" && <State state={state} />}{" "}
      {state === "active" && unfinished !== undefined && (
        <Badge tone="active">last run unfinished</Badge>
      )}{" "}
      {error !== null && <Badge tone="bad">{error}</Badge>}
    </>
  );
}

function Target({ info }: { info: ScheduleInfo }) {
  const [type, name] = targetOf(info);
  const to = type === "kind" ? href(["sessions"], { kind: name }) : href([`${type}s`, name]);
  return (
    <>
      {type} <a href={to}>{name}</a>
    </>
  );
}

/** The work of the last firing, until whose end the schedule skips its due times. */
function Unfinished({ info, id }: { info: ScheduleInfo; id: string }) {
  const [type, name] = targetOf(info);
  if (type === "kind") return <a href={href(["sessions", id])}>session {id}</a>;
  return (
    <a href={href([`${type}s`, name, id])}>
      {type === "queue" ? "task" : "run"} {id}
    </a>
  );
}

function When({ info: { cron, timeZone, atMs, everyMs } }: { info: ScheduleInfo }) {
  if (everyMs !== undefined) return <>every {durationText(everyMs)}</>;
  if (cron === null) return <>once, at {timeText(atMs ?? 0).slice(0, -4)}</>;
  return (
    <>
      <code>{cron}</code> <small>{timeZone}</small>
    </>
  );
}

function ScheduleActions({ info, isEditable }: { info: ScheduleInfo; isEditable?: boolean }) {
  const { schedule, state } = info;
  const [type, target] = targetOf(info);
  const name = { schedule, [type]: target };
  const toggle = state === "paused" ? "Resume" : "Pause";
  return (
    <div class="actions">
      <Action
        label={`Run now: ${schedule}`}
        run={async () => {
          const { task, session, id } = await call("schedule.run", name);
          if (task !== null) return `Pushed task ${task} to ${target}.`;
          return id === undefined ? `Opened the session ${session}.` : `Started the run ${id}.`;
        }}
      >
        Run now
      </Action>
      {isEditable && <EditSchedule info={info} />}
      {state !== "done" && (
        <Action
          label={`${toggle}: ${schedule}`}
          run={async () => {
            await call(state === "paused" ? "schedule.resume" : "schedule.pause", name);
            return `${toggle}d the schedule ${schedule}.`;
          }}
        >
          {toggle}
        </Action>
      )}
      <Action
        destructive
        label={`Delete: ${schedule}`}
        ask={{
          title: `Delete the schedule ${schedule}?`,
          text: "This deletes 1 schedule. Work that it has already started is kept. A schedule that the code still has returns at the next start, so pause that instead.",
          submit: "Delete 1 schedule",
        }}
        run={async () => {
          await call("schedule.delete", name);
          location.assign(href(["schedules"]));
          return `Deleted the schedule ${schedule}.`;
        }}
      >
        Delete
      </Action>
    </div>
  );
}
