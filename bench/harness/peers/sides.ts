/** The compared systems, by the name that `--sides` uses. */
import { bullmq } from "./libraries/bullmq.ts";
import { dbos } from "./libraries/dbos.ts";
import { graphile } from "./libraries/graphile.ts";
import { nats } from "./libraries/nats.ts";
import { pgBoss } from "./libraries/pg-boss.ts";
import { plainjob } from "./libraries/plainjob.ts";
import { restate } from "./libraries/restate.ts";
import { type Mode, truba } from "./libraries/truba.ts";
import type { Library } from "./library.ts";

export type ServerKind = "truba" | "postgres" | "redis" | "redis-everysec" | "nats" | "restate";

export interface Side {
  readonly title: string;
  readonly library: Library;
  readonly server?: ServerKind;
  /** Of a peer: the modes of Truba that a user would choose in its place. */
  readonly rivals?: readonly Mode[];
  /** It acknowledges a write that a power cut can still lose. */
  readonly skipsSync?: true;
  /** Its server makes system calls without a shared C library, so the shim cannot see its syncs. */
  readonly bypassesShim?: true;
  /** A smaller backlog, for a side that would need minutes for five rounds of the full one. */
  readonly backlogCount?: number;
}

const table = {
  embedded: { title: "embedded", library: truba("embedded") },
  shared: { title: "a shared directory", library: truba("shared") },
  server: { title: "a server", library: truba("server"), server: "truba" },
  postgres: { title: "on PostgreSQL", library: truba("postgres"), server: "postgres" },
  bullmq: {
    title: "BullMQ",
    library: bullmq,
    server: "redis",
    rivals: ["server", "shared"],
    backlogCount: 10_000,
  },
  "bullmq-everysec": {
    title: "BullMQ everysec",
    library: bullmq,
    server: "redis-everysec",
    rivals: ["server"],
    skipsSync: true,
    backlogCount: 10_000,
  },
  nats: {
    title: "NATS JetStream",
    library: nats,
    server: "nats",
    rivals: ["server"],
    skipsSync: true,
    bypassesShim: true,
  },
  "pg-boss": {
    title: "pg-boss",
    library: pgBoss,
    server: "postgres",
    rivals: ["postgres"],
    backlogCount: 20_000,
  },
  graphile: {
    title: "graphile-worker",
    library: graphile,
    server: "postgres",
    rivals: ["postgres"],
    backlogCount: 20_000,
  },
  sqlite: {
    title: "plainjob on SQLite",
    library: plainjob,
    rivals: ["shared", "embedded"],
    backlogCount: 2_000,
  },
  dbos: { title: "DBOS", library: dbos, server: "postgres", rivals: ["postgres"] },
  restate: {
    title: "Restate",
    library: restate,
    server: "restate",
    rivals: ["server"],
    bypassesShim: true,
  },
} satisfies Record<string, Side>;

export type SideName = keyof typeof table;
export const sides: Readonly<Record<SideName, Side>> = table;

/** A side in one run. With `--against`, each mode of Truba takes part twice. */
export interface Entrant {
  readonly name: SideName;
  /** The program of the other build. */
  readonly against?: string;
}

export function isPeer(name: SideName): boolean {
  return sides[name].rivals !== undefined;
}

export function titleOf({ name, against }: Entrant): string {
  const { title, skipsSync } = sides[name];
  if (isPeer(name)) return skipsSync ? `${title} (no sync)` : title;
  return against === undefined ? title : `${title}, other build`;
}
