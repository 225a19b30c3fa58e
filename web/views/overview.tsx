/** The Overview: problems that need attention, charts of the last hour, and totals. */
import type { Activity } from "../../src/protocol/overview.ts";
import { href } from "../address.ts";
import { type Finding, type TroubledQueues, findingsOf } from "../attention.ts";
import { sendForJson } from "../http.ts";
import { useStatus } from "../node-context.ts";
import { Chart, activityEveryMs } from "../parts/chart.tsx";
import { CopyButton } from "../parts/copy-button.tsx";
import { Badge, Card, Facts, Loaded, Title } from "../parts/layout.tsx";
import { usePolled } from "../polling.ts";
import { countText, spanText, sum } from "../text.ts";
import { searchQueues } from "./queues.tsx";

/** How many queues are listed per problem. The rest share one link. */
const namedQueuesCount = 5;

export function Overview() {
  const status = useStatus();
  const queues = usePolled(loadTroubledQueues, []);
  const activity = usePolled(
    (signal) => sendForJson<Activity>("v1/activity", { signal }),
    [],
    activityEveryMs,
  );
  const findings = findingsOf(status, queues.value);
  return (
    <>
      <Title>Overview</Title>
      <Card title="Needs attention">
        {/* Wait for the queue findings, which would otherwise shift links under the pointer. */}
        {(queues.value ?? queues.error) !== undefined && <Findings findings={findings} />}
        <Loaded polled={queues}>
          {() =>
            findings.length === 0 && (
              <p>
                <Badge tone="good">all clear</Badge> Nothing needs attention.
              </p>
            )
          }
        </Loaded>
      </Card>
      {status.upgrade !== undefined && <p class="quiet">Upgrade: {status.upgrade}</p>}
      <Card title="Last hour" note="whole cluster, while this node was running">
        <Loaded polled={activity}>{(value) => <Charts activity={value} />}</Loaded>
      </Card>
      <Totals />
      <Connect />
    </>
  );
}

async function loadTroubledQueues(signal: AbortSignal): Promise<TroubledQueues> {
  const [dead, unattended, troubled] = await Promise.all([
    searchQueues({ only: "dead", sort: "dead", count: namedQueuesCount }, signal),
    searchQueues({ only: "unattended", sort: "waiting", count: namedQueuesCount }, signal),
    searchQueues({ only: "troubled", sort: "trouble", count: namedQueuesCount }, signal),
  ]);
  return { dead, unattended, troubled };
}

function Findings({ findings }: { findings: readonly Finding[] }) {
  if (findings.length === 0) return null;
  return (
    <ul class="findings">
      {findings.map(({ tone, text, href: to }, at) => (
        // Key by address, so that a link keeps the focus when findings above it change.
        <li key={findings.findIndex((each) => each.href === to) === at ? to : text}>
          <Badge tone={tone}>{tone === "bad" ? "problem" : "warning"}</Badge>
          <a href={to}>{text}</a>
        </li>
      ))}
    </ul>
  );
}

function Charts({ activity }: { activity: Activity }) {
  const { timesMs, intervalMs } = activity;
  const lines = (name: "done" | "failed" | "backlog", factor: number) =>
    (["tasks", "runs", "sessions"] as const).map((label) => ({
      label,
      values: activity[label][name].map((value) => value * factor),
    }));
  const perSecond = 1_000 / intervalMs;
  return (
    <div class="charts">
      <Chart
        title="Throughput"
        unit="done per second"
        timesMs={timesMs}
        lines={lines("done", perSecond)}
      />
      <Chart
        title="Failures"
        unit="per second"
        timesMs={timesMs}
        lines={lines("failed", perSecond)}
      />
      <Chart
        title="Backlog"
        unit="waiting for a worker"
        timesMs={timesMs}
        lines={lines("backlog", 1)}
      />
    </div>
  );
}

const sectionLink = (section: string, count: number) => (
  <a href={href([section])}>{countText(count)}</a>
);

function Totals() {
  const { queuesCount, tasks, workflows, sessions, records, documents, nodes, archive } =
    useStatus();
  const openRuns = sum(
    workflows.map(({ running, waiting, blocked }) => running + waiting + blocked),
  );
  return (
    <div class="totals">
      <Card title="Now">
        <Facts
          facts={[
            ["Queues", sectionLink("queues", queuesCount)],
            ["Tasks", sectionLink("queues", sum(Object.values(tasks)))],
            ["Running tasks", sectionLink("running", tasks.leased)],
            ["Open runs", sectionLink("workflows", openRuns)],
            ["Sessions", sectionLink("sessions", sum(Object.values(sessions)))],
            ["Records", sectionLink("records", records)],
            ["Documents", sectionLink("documents", documents.count)],
            ["Nodes up", sectionLink("cluster", nodes.filter(({ up }) => up).length)],
            ["Archive lag", archive && <a href={href(["cluster"])}>{spanText(archive.lagMs)}</a>],
          ]}
        />
      </Card>
    </div>
  );
}

function Connect() {
  const { clientAddress: address, mountRole } = useStatus();
  if (mountRole !== undefined) return null;
  const base = new URL(".", location.href).href.slice(0, -1);
  // Only the entry point for browsers connects over HTTP.
  const entry = address === undefined ? "truba/browser" : "truba";
  const commands = {
    "Node.js": `import { connect } from "${entry}";\nconst truba = await connect("${address ?? base}");`,
    ...(address !== undefined && {
      Shell: `npx truba queue list --address ${address}`,
      "Redis client": `redis-cli -u redis://${address} QUEUE.PUSH default hello`,
    }),
    HTTP: `curl -H 'Content-Type: text/plain' -d hello ${base}/v1/queues/default/tasks`,
  };
  return (
    <Card title="Connect">
      <ul class="commands">
        {Object.entries(commands).map(([name, command]) => (
          <li>
            <span>{name}</span>
            <code>{command}</code>
            <CopyButton label={`Copy: ${name}`} text={() => command} />
          </li>
        ))}
      </ul>
    </Card>
  );
}
