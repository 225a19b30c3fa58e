/** The sections of the console. Each view receives the part of the address after its section. */
import type { FunctionComponent } from "preact";
import type { Address } from "./address.ts";
import { Documents } from "./documents/documents.tsx";
import { Cluster } from "./views/cluster.tsx";
import { Overview } from "./views/overview.tsx";
import { Queues } from "./views/queues.tsx";
import { Records } from "./views/records.tsx";
import { Running } from "./views/running.tsx";
import { Schedules } from "./views/schedules.tsx";
import { Sessions } from "./views/sessions.tsx";
import { Workflows } from "./views/workflows.tsx";

interface Section {
  readonly name: string;
  readonly title: string;
  readonly View: FunctionComponent<Address>;
}

export const sections: readonly Section[] = [
  { name: "", title: "Overview", View: Overview },
  { name: "queues", title: "Queues", View: Queues },
  { name: "running", title: "Running", View: Running },
  { name: "workflows", title: "Workflows", View: Workflows },
  { name: "sessions", title: "Sessions", View: Sessions },
  { name: "schedules", title: "Schedules", View: Schedules },
  { name: "records", title: "Records", View: Records },
  { name: "documents", title: "Documents", View: Documents },
  { name: "cluster", title: "Cluster", View: Cluster },
];
