/** Metrics of documents and their links. */
import type { DocumentCounters } from "../../documents/document-counters.ts";
import type { Documents } from "../../documents/documents.ts";
import type { LinkStatus } from "../../documents/vocabulary.ts";
import { type Metric, type Sample, metric, samplesBy } from "./metrics-registry.ts";
import { sum } from "./surface-metrics.ts";

export function documentMetrics(documents: Documents): readonly Metric[] {
  return [...stateMetrics(documents), ...changeMetrics(documents), ...linkMetrics(documents)];
}

function stateMetrics(documents: Documents): readonly Metric[] {
  return [
    metric("truba_documents", "Number of documents.", () => [...documents.names()].length),
    metric("truba_documents_tentative", "Documents with transactions that are not final yet.", () =>
      sum(headsOf(documents).map(({ tentative }) => (tentative ? 1 : 0))),
    ),
    metric("truba_document_transactions_held", "Transactions stored across all documents.", () =>
      sum(headsOf(documents).map(({ vclock }) => sum(Object.values(vclock)))),
    ),
    metric(
      "truba_document_watchers",
      "Clients that are watching documents.",
      () => documents.watchers,
    ),
  ];
}

function changeMetrics({ counters }: Documents): readonly Metric[] {
  const counter = (name: string, help: string, read: (of: DocumentCounters) => number): Metric =>
    metric(`truba_document_${name}_total`, help, () => read(counters));
  return [
    metric(
      "truba_document_transactions_total",
      "Transactions that have become final since the node started, by verdict: ok or rejected.",
      () => samplesBy("verdict", { ok: counters.ok, rejected: counters.rejected }),
    ),
    metric(
      "truba_document_refused_total",
      "Transactions from peers that were rejected, by reason: forged (known Id, different payload), evicted (its author was evicted before it was accepted) or malformed.",
      () =>
        (["forged", "evicted", "malformed"] as const).map((reason) => ({
          labels: { reason },
          value: counters[reason],
        })),
    ),
    counter(
      "redone",
      "Transactions that were rolled back and reapplied, because an earlier one arrived late.",
      ({ redone }) => redone,
    ),
    counter(
      "late",
      "Transactions from a previously unknown node that were inserted before final ones. They can change final verdicts.",
      ({ late }) => late,
    ),
    counter(
      "divergences",
      "Times that another node had the same transactions but a different document. Alert on any value above 0.",
      ({ divergences }) => divergences,
    ),
    metric(
      "truba_document_redone_longest",
      "Largest number of transactions rolled back and reapplied at once.",
      () => counters.redoneLongest,
    ),
  ];
}

function linkMetrics(documents: Documents): readonly Metric[] {
  const each = (name: string, help: string, read: (link: LinkStatus) => number): Metric =>
    metric(`truba_document_link_${name}`, help, () => sum(documents.links().map(read)));
  return [
    metric(
      "truba_document_links",
      "Document links (connections that exchange documents with other nodes), by state and kind.",
      () => linksByState(documents.links()),
    ),
    metric(
      "truba_document_peers_lost",
      "Configured document peers and running members that have had no document link for 10 s or more.",
      () => documents.linkAlarms().lostPeers.length,
    ),
    each("backlog", "Transactions that have not been sent to peers yet.", ({ backlog }) => backlog),
    each("troubled", "Document links that report a problem.", ({ trouble }) =>
      trouble === "" ? 0 : 1,
    ),
    each(
      "sent_bytes",
      "Bytes sent on the currently open document links.",
      ({ bytesSent }) => bytesSent,
    ),
    each(
      "received_bytes",
      "Bytes received on the currently open document links.",
      ({ bytesReceived }) => bytesReceived,
    ),
  ];
}

const states = ["up", "connecting", "waiting"] as const;
const kinds = ["truba", "plain", "unknown"] as const;

function linksByState(links: readonly LinkStatus[]): readonly Sample[] {
  return states.flatMap((state) =>
    kinds.map((kind) => ({
      labels: { state, kind },
      value: links.filter((link) => link.state === state && link.kind === kind).length,
    })),
  );
}

function headsOf(documents: Documents) {
  return [...documents.names()].flatMap((name) => documents.head(name) ?? []);
}
