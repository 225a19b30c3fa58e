/** The Cluster view: members, partition placement, this node's resources, and backup download. */
import { sizeText } from "../../src/base/size.ts";
import type {
  MemberStatus,
  PlacedPartition,
  PlacementStatus,
} from "../../src/protocol/cluster-status.ts";
import type { ArchiveStatus, LocalPartition, NodeStatus } from "../../src/protocol/node-status.ts";
import { clusterFindings } from "../attention.ts";
import { send, sendForJson } from "../http.ts";
import { useStatus } from "../node-context.ts";
import { Action } from "../parts/action.tsx";
import { Badge, Card, Facts, Loaded, Notice, Title, type Tone } from "../parts/layout.tsx";
import { type Column, Table } from "../parts/table.tsx";
import { usePolled } from "../polling.ts";
import { countText, counted, relativeText, spanText } from "../text.ts";

/**
 * How long the backup's object URL stays valid, which is ample for the browser to save the file.
 */
const backupKeptMs = 60_000;

const stateTones: Readonly<Record<PlacedPartition["state"], Tone>> = {
  healthy: "good",
  "under-replicated": "mild",
  stalled: "bad",
  leaderless: "bad",
  unreachable: "bad",
};

export function Cluster() {
  const status = useStatus();
  const { nodes, advice, upgrade, database, archive } = status;
  const upCount = nodes.filter(({ health }) => health !== "down").length;
  return (
    <>
      <Title actions={<Backup cluster={status.cluster} />}>Cluster</Title>
      {clusterFindings(status).map(({ tone, text }) => (
        <Notice mild={tone === "mild"}>{text}</Notice>
      ))}
      {advice !== undefined && <Notice mild>{advice}</Notice>}
      <Card title="Nodes" note={`${upCount} of ${nodes.length} up, feature level ${status.level}`}>
        <Table label="Nodes" rows={nodes} keyOf={({ id }) => id} columns={memberColumns} />
        {upgrade !== undefined && <p class="quiet">Upgrade: {upgrade}</p>}
      </Card>
      {archive && <Archive archive={archive} />}
      {database ? <Database database={database} /> : <Partitions />}
      <ThisNode status={status} />
    </>
  );
}

const memberColumns: readonly Column<MemberStatus>[] = [
  {
    title: "Node",
    class: "name",
    cell: ({ name, self, removal }) => (
      <>
        {name} {self && <small>this node</small>}
        {removal !== undefined && <div class="quiet">leaving: {removal}</div>}
      </>
    ),
  },
  {
    title: "State",
    cell: ({ health }) =>
      health === "healthy" ? <Badge tone="good">up</Badge> : <Badge tone="bad">{health}</Badge>,
  },
  { title: "Version", class: "short", cell: ({ version }) => version || "embedded" },
  { title: "Highest level", class: "minor", cell: ({ maxLevel }) => maxLevel },
  { title: "Votes", class: "minor", cell: ({ votes }) => (votes ? "yes" : "no") },
  { title: "Clients", class: "minor", cell: ({ address }) => address || "–" },
  { title: "HTTP", class: "minor", cell: ({ http }) => http ?? "–" },
  { title: "Lag", class: "number", cell: ({ lag }) => countText(lag) },
];

function Partitions() {
  const polled = usePolled(
    (signal) => sendForJson<NodeStatus>("v1/status?queues=false&placement=true", { signal }),
    [],
  );
  return (
    <Card title="Partitions" note={`replication factor ${useStatus().replicationFactor}`}>
      <Loaded polled={polled}>
        {({ placement, nodes }) =>
          placement && <PartitionMap placement={placement} members={nodes} />
        }
      </Loaded>
    </Card>
  );
}

function PartitionMap({
  placement,
  members,
}: {
  placement: PlacementStatus;
  members: readonly MemberStatus[];
}) {
  const { partitions, nodes } = placement;
  const moves = partitions.flatMap(({ partition, replicas }) =>
    replicas.flatMap(({ move, name, percent = 0 }) => {
      if (move === undefined) return [];
      const how =
        move === "arriving" ? `is being copied to ${name}: ${percent} %` : `is leaving ${name}`;
      return [
        <li>
          Partition {partition} {how}
        </li>,
      ];
    }),
  );
  const isDown = (id: number): boolean =>
    members.find((member) => member.id === id)?.health === "down";
  const columns: Column<PlacedPartition>[] = [
    { title: "Partition", class: "index", cell: ({ partition }) => partition },
    ...nodes.map(({ name, id }) => ({
      title: isDown(id) ? `${name} (down)` : name,
      class: "replica",
      cell: ({ replicas }: PlacedPartition) => {
        const replica = replicas.find((each) => each.id === id);
        if (replica === undefined) return null;
        const { problem, move, role } = replica;
        const isExpected = problem === "behind" && move === "arriving";
        if (problem !== undefined && !isExpected) return <span class="down">{problem}</span>;
        const word = move ?? role;
        return <span class={word}>{word}</span>;
      },
    })),
    {
      title: "State",
      class: "short",
      cell: ({ state }) => <Badge tone={stateTones[state]}>{state}</Badge>,
    },
  ];
  return (
    <div class="stack">
      <Table
        label="Replicas by node"
        rows={partitions}
        keyOf={({ partition }) => partition}
        columns={columns}
      />
      <Facts
        facts={nodes.map(({ name, replicas, leaders, bytes }) => [
          name,
          `${counted(replicas, "replica")}, leads ${leaders}, ${sizeText(bytes)} of memory`,
        ])}
      />
      {moves.length === 0 ? (
        <small>No replica is moving.</small>
      ) : (
        <ul aria-label="Moves">{moves}</ul>
      )}
    </div>
  );
}

function Database({
  database: { name, connection, inbox },
}: {
  database: NonNullable<NodeStatus["database"]>;
}) {
  return (
    <Card title="PostgreSQL" note={name}>
      <div class="stack">
        <Facts
          facts={[
            ["Partitions", "each node has all"],
            ["Connection", connection],
            ["Pushes waiting", inbox && countText(inbox.waiting)],
            ["Pushes refused", inbox && countText(inbox.refused)],
            ["Oldest push", inbox?.oldestMs ? spanText(inbox.oldestMs) : undefined],
          ]}
        />
        {inbox?.refusedTargets.map(({ target, count, error }) => (
          <Notice>
            {target}: {countText(count)} refused with {error}
          </Notice>
        ))}
      </div>
    </Card>
  );
}

const archiveStates: Readonly<Record<ArchiveStatus["state"], string>> = {
  continuous: "continuous",
  timed: "timed backups, by this node",
  standby: "timed backups, by another node",
  refused: "refused",
  off: "off",
};

function Archive({ archive }: { archive: ArchiveStatus }) {
  const { timeMs, archiveWarning } = useStatus();
  const { url, state, lagMs, lagLimitMs, baseAtMs, heldBytes, problem } = archive;
  const isStopped = state === "refused" || state === "off";
  const tone = problem === undefined ? "good" : "mild";
  const lag = (
    <Badge tone={isStopped || lagMs > lagLimitMs ? "bad" : tone}>
      {lagMs === 0 ? "none" : spanText(lagMs)}
    </Badge>
  );
  return (
    <Card title="Archive" note={url}>
      <Facts
        facts={[
          ["Lag", lag],
          ["State", archiveStates[state]],
          ["Last base", baseAtMs === undefined ? "none known" : relativeText(baseAtMs, timeMs)],
          ["Log kept for it", heldBytes === 0 ? undefined : sizeText(heldBytes)],
          ["Note", problem && archiveWarning?.includes(problem) ? undefined : problem, "whole"],
        ]}
      />
    </Card>
  );
}

function ThisNode({ status }: { status: NodeStatus }) {
  const { memoryBytes, memoryLimit, disk, connections, partitions } = status;
  const share = memoryLimit.limitBytes === 0 ? "" : `, ${memoryLimit.percent} % of the limit`;
  return (
    <Card title="This node" note={status.node}>
      <div class="stack">
        <Facts
          facts={[
            ["Running for", spanText(Math.max(0, status.timeMs - status.startedAtMs))],
            ["Process memory", memoryBytes === 0 ? undefined : sizeText(memoryBytes)],
            ["Data in memory", `${sizeText(memoryLimit.dataBytes)}${share}`],
            ["Log on disk", status.database ? undefined : sizeText(status.logBytes)],
            [
              "Values on disk",
              status.values &&
                `${sizeText(status.values.liveBytes)} live, ${sizeText(status.values.deadBytes)} dead`,
            ],
            [
              "Free disk space",
              disk && `${sizeText(disk.freeBytes)} of ${sizeText(disk.totalBytes)}`,
            ],
            [
              "Connections",
              `${counted(connections.client, "client")}, ${countText(connections.http)} HTTP`,
            ],
          ]}
        />
        {partitions.length > 0 && (
          <details>
            <summary>Its replicas</summary>
            <Table
              label="Replicas of this node"
              rows={partitions}
              keyOf={(row) => row.partition}
              columns={replicaColumns}
            />
          </details>
        )}
      </div>
    </Card>
  );
}

const replicaColumns: readonly Column<LocalPartition>[] = [
  { title: "Partition", cell: ({ partition }) => partition },
  { title: "Role", class: "short", cell: ({ role }) => role },
  { title: "Term", class: "number", cell: ({ term }) => countText(term) },
  { title: "Committed", class: "number", cell: ({ committed }) => countText(committed) },
  { title: "Applied", class: "number", cell: ({ position }) => countText(position) },
  { title: "Checkpoint", class: "number", cell: ({ checkpoint }) => countText(checkpoint) },
  { title: "Rows", class: "number", cell: ({ rows }) => countText(rows) },
  { title: "Memory", class: "number", cell: ({ bytes }) => sizeText(bytes) },
];

/** Uses `fetch`, as a link cannot send the token. The file is saved only once it is complete. */
function Backup({ cluster }: { cluster: string }) {
  const download = async (): Promise<string> => {
    const file = await (await send("v1/backup")).blob().catch(() => {
      throw new Error(
        "The backup failed or its download was interrupted, so nothing was saved. Run truba backup FILE, which reports the cause.",
      );
    });
    const link = document.createElement("a");
    link.href = URL.createObjectURL(file);
    link.download = `${cluster}-${new Date().toISOString().slice(0, 19).replaceAll(":", "")}.backup`;
    link.click();
    setTimeout(() => URL.revokeObjectURL(link.href), backupKeptMs);
    return `Downloaded a backup of ${sizeText(file.size)}. Check it with truba backup verify.`;
  };
  return (
    <Action role="admin" run={download}>
      Download a backup
    </Action>
  );
}
