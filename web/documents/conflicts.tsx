/** Conflicts between concurrent authors. The change that lost can be applied again. */
import type { Conflict } from "../../src/protocol/documents.ts";
import { errorText, sendForJson } from "../http.ts";
import { Badge, Card, Empty, Loaded } from "../parts/layout.tsx";
import { countText } from "../text.ts";
import type { Draft, Propose } from "./composer.tsx";
import { briefJson, pathText, transactionName } from "./document-text.ts";
import type { LiveDocument } from "./live.ts";
import { operationsOf, valueAt } from "./operations.ts";
import { useRefreshed } from "./refreshing.ts";
import { documentUrl, searchHistory } from "./requests.ts";

const shownMaxCount = 50;
/** The pause between refreshes, because the node recomputes the conflicts for every request. */
const pauseMs = 1_500;

const kindTexts = { rejected: "rejected", shadowed: "overwritten", drift: "index shifted" };

interface ConflictsProps {
  readonly live: LiveDocument;
  readonly reveal: (pointer: string) => void;
  readonly propose: Propose;
}

export function Conflicts(props: ConflictsProps) {
  const { live } = props;
  const load = async (signal: AbortSignal): Promise<readonly Conflict[]> => {
    if (live.transactions === 0) return [];
    const url = documentUrl(live.name, "/conflicts");
    return (await sendForJson<{ conflicts: Conflict[] }>(url, { signal })).conflicts;
  };
  const polled = useRefreshed(load, { changes: [live], pauseMs });
  const count = polled.value?.length ?? 0;
  const part = count > shownMaxCount ? `the last ${shownMaxCount} of ` : "";
  return (
    <Card title="Conflicts" note={count > 0 && part + countText(count)}>
      <Loaded polled={polled}>
        {(conflicts) =>
          count === 0 ? (
            <Empty>None among the last 1,000 transactions.</Empty>
          ) : (
            <ul class="conflicts">
              {conflicts
                .slice(-shownMaxCount)
                .toReversed()
                .map((conflict) => (
                  <Item
                    key={`${transactionName(conflict.loser)} ${conflict.kind} ${conflict.path}`}
                    conflict={conflict}
                    {...props}
                  />
                ))}
            </ul>
          )
        }
      </Loaded>
    </Card>
  );
}

function Item({ conflict, live, reveal, propose }: ConflictsProps & { conflict: Conflict }) {
  const { kind, path, loser, winner, lost, kept, text } = conflict;
  const applyAgain = (): void =>
    void draftOf(live, conflict)
      .catch((error: unknown) => ({ operations: [], purpose: errorText(error) }))
      .then(propose);
  return (
    <li>
      <div class="row">
        <button type="button" class="link" title="Show it in the tree" onClick={() => reveal(path)}>
          <code>{pathText(path)}</code>
        </button>
        <Badge tone={kind === "rejected" ? "bad" : "mild"}>{kindTexts[kind]}</Badge>
      </div>
      <dl>
        <dt>Lost</dt>
        <dd>
          <b>{transactionName(loser)}</b> {kind === "rejected" && lost !== undefined && "expected "}
          {lost !== undefined && <code>{briefJson(lost, 160)}</code>}
        </dd>
        <dt>Won</dt>
        <dd>{winner ? <b>{transactionName(winner)}</b> : "no single transaction"}</dd>
        {kept !== undefined && (
          <>
            <dt>Now</dt>
            <dd>
              <code>{briefJson(kept, 160)}</code>
            </dd>
          </>
        )}
      </dl>
      <p class="quiet">{text}</p>
      {propose && (
        <button
          type="button"
          aria-label={`Apply again: ${transactionName(loser)} at ${pathText(path)}`}
          onClick={applyAgain}
        >
          Apply again…
        </button>
      )}
    </li>
  );
}

async function draftOf(live: LiveDocument, { kind, loser, path, lost }: Conflict): Promise<Draft> {
  const name = transactionName(loser);
  if (kind === "shadowed" && lost !== undefined) {
    const op = valueAt(live.value, path) === undefined ? "add" : "replace";
    const purpose = `This patch restores what ${name} wrote to ${pathText(path)}.`;
    return { operations: [{ op, path, value: lost }], purpose };
  }
  const { transactions } = await searchHistory(live.name, {
    end: live.transactions,
    count: 1,
    source: loser.source,
    matches: ({ id }) => id === loser.id,
  });
  if (transactions[0] === undefined) throw new Error(`${name} is too old to be found from here.`);
  const all = operationsOf(transactions[0]);
  // Omit `test` operations: they describe the state that the author saw, and would fail again.
  const writes = all.filter(({ op }) => op !== "test");
  const operations = writes.length > 0 ? writes : all;
  const without = operations.length < all.length ? ", without its tests" : "";
  return { operations, purpose: `This patch repeats the operations of ${name}${without}.` };
}
