/** The transactions, newest first, tentative ones above final ones. The newest page is live. */
import { useMemo, useState } from "preact/hooks";
import type { DocumentStatus, PlacedTransaction } from "../../src/protocol/documents.ts";
import { useNowMs } from "../node-context.ts";
import { CopyButton } from "../parts/copy-button.tsx";
import { Card, Empty, Loaded } from "../parts/layout.tsx";
import { counted, countText, spanText, timeText } from "../text.ts";
import { abbreviatedList } from "./agreement.tsx";
import type { Propose } from "./composer.tsx";
import { excerpt, operationText, patchText, pathText, transactionName } from "./document-text.ts";
import type { LiveDocument } from "./live.ts";
import { operationsOf } from "./operations.ts";
import { Mismatch } from "./patch-outcome.tsx";
import { useRefreshed } from "./refreshing.ts";
import { updatedHistory } from "./requests.ts";

/** A member whose last reported clock is older than this is shown as delaying finality. */
const lateMs = 4_000;

interface Commands {
  readonly showPosition: (position: number) => void;
  readonly propose: Propose;
}

type HistoryProps = Commands & { live: LiveDocument; status: DocumentStatus | undefined };

export function History({ live, status, ...commands }: HistoryProps) {
  const [query, setQuery] = useState<{ source: string; verdict: string; end?: number }>({
    source: "",
    verdict: "",
  });
  const { end, ...filter } = query;
  const total = live.transactions;
  const loaded = useMemo(() => ({ transactions: [] as readonly PlacedTransaction[] }), [query]);
  const load = async (signal: AbortSignal) => {
    const search = { end: total, ...query, count: innerWidth < 640 ? 12 : 25, signal };
    const found = await updatedHistory(live.name, search, loaded.transactions);
    if (filter.source === "" && filter.verdict === "") loaded.transactions = found.transactions;
    return { ...found, searched: search.end - found.from + 1 };
  };
  const polled = useRefreshed(load, { keys: [query], changes: [end ?? live] });
  const tentative = total - live.final;
  const finality = tentative > 0 ? `${countText(tentative)} tentative` : "all final";
  return (
    <Card title="History" note={total > 0 && `${countText(total)}, ${finality}`}>
      <div class="row">
        <Filter
          label="Author"
          choices={live.sources}
          set={(source) => setQuery({ ...filter, source })}
        />
        <Filter
          label="Verdict"
          choices={["ok", "rejected"]}
          set={(verdict) => setQuery({ ...filter, verdict })}
        />
      </div>
      <Loaded polled={polled}>
        {({ transactions, from, searched }) => (
          <>
            <Transactions transactions={transactions} status={status} {...commands} />
            {transactions.length === 0 && (
              <Empty>
                {searched === 0
                  ? "No transactions yet. Each patch appears here."
                  : `No match among ${counted(searched, "transaction")}.`}
              </Empty>
            )}
            <div class="row">
              <button
                type="button"
                disabled={from <= 1}
                onClick={() => setQuery({ ...filter, end: from - 1 })}
              >
                Older
              </button>
              <button type="button" disabled={end === undefined} onClick={() => setQuery(filter)}>
                Newest
              </button>
              <span class="quiet" role="status">
                {end !== undefined && `${countText(from)} to ${countText(from + searched - 1)}`}
              </span>
            </div>
          </>
        )}
      </Loaded>
    </Card>
  );
}

function Filter(props: { label: string; choices: readonly string[]; set(choice: string): void }) {
  return (
    <select aria-label={props.label} onChange={(event) => props.set(event.currentTarget.value)}>
      <option value="">All {props.label.toLowerCase()}s</option>
      {props.choices.map((choice) => (
        <option key={choice} value={choice}>
          {choice}
        </option>
      ))}
    </select>
  );
}

function Transactions(
  props: Omit<HistoryProps, "live"> & { transactions: readonly PlacedTransaction[] },
) {
  const { transactions, status, ...commands } = props;
  // The state lives here, so that a transaction stays expanded when it moves to the final group.
  const [opened, setOpened] = useState<readonly string[]>([]);
  const dueMs = useNowMs() - lateMs;
  const late = (status?.members ?? [])
    .filter(({ kind, clock }) => kind === "truba" && (clock === null || clock.ms < dueMs))
    .map(({ source }) => source);
  const waiting = late.length === 0 ? "" : `; waiting for ${abbreviatedList(late)}`;
  const item = (transaction: PlacedTransaction) => {
    const name = transactionName(transaction);
    const keep = (isOpen: boolean): void =>
      setOpened((names) => [...names.filter((other) => other !== name), ...(isOpen ? [name] : [])]);
    return (
      <li key={name}>
        <details open={opened.includes(name)} onToggle={(event) => keep(event.currentTarget.open)}>
          <Summary transaction={transaction} />
          {opened.includes(name) && <Details transaction={transaction} {...commands} />}
        </details>
      </li>
    );
  };
  const group = (title: string, note: string, isFinal: boolean) => {
    const members = transactions.filter(({ final }) => final === isFinal);
    return (
      members.length > 0 && (
        <div class={isFinal ? "transactions" : "transactions tentative"}>
          <h3>
            {title} <span class="quiet">{note}</span>
          </h3>
          <ol aria-label={`${title} transactions`}>{members.map(item)}</ol>
        </div>
      )
    );
  };
  return (
    <>
      {group("Tentative", `others may still be ordered before these${waiting}`, false)}
      {group("Final", "their positions and verdicts will not change", true)}
    </>
  );
}

function Summary({ transaction }: { transaction: PlacedTransaction }) {
  const { position, source, stamp, verdict, kind } = transaction;
  const [first, ...others] = operationsOf(transaction);
  let content = useMemo(
    () => (first === undefined ? "not a patch" : operationText(first)),
    [first],
  );
  if (others.length > 0) content += ` and ${countText(others.length)} more`;
  return (
    <summary>
      <span class="quiet">#{countText(position)}</span>
      <code class="line">
        <i class="author-colour" style={{ "--hue": hueOf(source) }} />
        {transactionName(transaction)}
      </code>
      <span class="quiet">{stamp === null ? "no stamp yet" : timeText(stamp.ms)}</span>
      {verdict.kind === "ok" ? <span class="succeeded">✓ ok</span> : <b class="bad">✕ rejected</b>}
      {kind === "record" ? (
        <i class="line quiet">an adoption, join or eviction</i>
      ) : (
        <code class="line">{content}</code>
      )}
    </summary>
  );
}

function Details(props: Commands & { transaction: PlacedTransaction }) {
  const { transaction, showPosition, propose } = props;
  const { position, verdict, stamp, arrivedMs = 0, seen, kind } = transaction;
  const name = transactionName(transaction);
  const operations = operationsOf(transaction);
  const delayMs = stamp === null ? 0 : arrivedMs - stamp.ms;
  const others = Object.entries(seen ?? {}).map(([source, id]) => transactionName({ source, id }));
  const purpose = `This patch repeats the operations of ${name}.`;
  return (
    <div>
      {verdict.kind === "rejected" && (
        <>
          <p class="bad">
            Operation {verdict.operation}, {verdict.op} {pathText(verdict.path)}: {verdict.text}
          </p>
          <Mismatch {...verdict} />
        </>
      )}
      <p class="quiet">
        {stamp === null
          ? "It comes from a plain peer, and stays at the end until a node adopts it."
          : `Stamp ${stamp.ms}.${stamp.counter}.`}
        {delayMs >= 1 && ` It arrived here ${spanText(delayMs)} later.`}
        {seen && ` Its author had seen ${others.join(", ") || "no other author"}.`}
      </p>
      <pre tabIndex={0}>{excerpt(patchText(operations), 20_000)}</pre>
      <div class="row">
        <CopyButton text={() => patchText(operations)} label={`Copy the operations of ${name}`} />
        <button type="button" onClick={() => showPosition(position)}>
          Show the document after it
        </button>
        {propose && kind === "patch" && (
          <button type="button" onClick={() => propose({ operations, purpose })}>
            Apply again…
          </button>
        )}
      </div>
    </div>
  );
}

/** Derives a stable colour for an author from the FNV-1a hash of its name. */
function hueOf(source: string): number {
  let hash = 2_166_136_261;
  for (let at = 0; at < source.length; at++)
    hash = Math.imul(hash ^ source.charCodeAt(at), 16_777_619);
  return ((hash >>> 0) * 137) % 360;
}
