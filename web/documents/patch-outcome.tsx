/** Shows the node's response to a patch or a dry run. */
import type { Json } from "../../src/base/json.ts";
import type { Accepted, Rejection } from "../../src/protocol/documents.ts";
import { NoResponseError, ResponseError, errorText } from "../http.ts";
import { countText } from "../text.ts";
import { indented } from "../values.ts";
import { differenceOf } from "./difference.ts";
import {
  briefJson,
  excerpt,
  operationText,
  pathText,
  shortHash,
  transactionName,
} from "./document-text.ts";
import { valueAt } from "./operations.ts";

const previewMaxCount = 40;
const previewMaxLength = 1_000_000;

type Preview = ReturnType<typeof previewOf>;

export type Outcome =
  | { readonly kind: "waiting"; readonly isDryRun: boolean; readonly untilFinal: boolean }
  | { readonly kind: "failed"; readonly isDryRun: boolean; readonly error: unknown }
  | { readonly kind: "tried"; readonly accepted: Accepted; readonly preview: Preview }
  | { readonly kind: "applied"; readonly accepted: Accepted };

/** What a dry run would change; `undefined` if the document is too large to compare. */
export function previewOf(before: Json, { text }: Accepted) {
  if (text === undefined || text.length > previewMaxLength) return undefined;
  const differences = differenceOf(before, JSON.parse(text) as Json);
  const changes = differences.slice(0, previewMaxCount).map((operation) => ({
    operation,
    was: operation.op === "add" ? "" : ` was ${briefJson(valueAt(before, operation.path), 80)}`,
  }));
  const result = excerpt(indented(text), 20_000);
  return { changes, moreCount: differences.length - changes.length, result };
}

interface OutcomeProps {
  readonly outcome: Outcome;
  readonly markOperation: (at: number) => void;
}

export function PatchOutcome({ outcome, markOperation }: OutcomeProps) {
  if (outcome.kind === "waiting") {
    const writing = outcome.untilFinal ? "Waiting until it is final…" : "Applying…";
    return <p class="quiet">{outcome.isDryRun ? "Trying it out…" : writing}</p>;
  }
  if (outcome.kind === "failed") return <Failure {...outcome} markOperation={markOperation} />;
  const { source, id, verdict, final, hash } = outcome.accepted;
  const name = source === undefined || id === undefined ? "It" : transactionName({ source, id });
  const isDryRun = outcome.kind === "tried";
  if (verdict.kind === "rejected")
    return (
      <p class="bad">
        <b>
          ✕ {name} {isDryRun ? "would be" : "was"} rejected.
        </b>{" "}
        {verdict.text}
      </p>
    );
  if (isDryRun)
    return (
      <>
        <p>
          <b class="succeeded">✓ It would succeed now.</b> Nothing was changed.
          {hash && ` The document's hash would be ${shortHash(hash)}.`}
        </p>
        <Changes preview={outcome.preview} />
      </>
    );
  return (
    <p>
      <b class="succeeded">✓ {name} is applied and durable.</b>{" "}
      {final ? "It is final." : "It is tentative until all members have reported."}
      {hash && ` The document's hash is ${shortHash(hash)}.`}
    </p>
  );
}

function Failure(props: { error: unknown; isDryRun: boolean; markOperation(at: number): void }) {
  const { error, isDryRun } = props;
  if (!(error instanceof ResponseError))
    return (
      <p class="bad">
        {errorText(error)}
        {error instanceof NoResponseError &&
          !isDryRun &&
          " Check the history before you retry the patch."}
      </p>
    );
  const { operation, op, path = "", reason } = error.problem;
  return (
    <>
      <p class="bad">
        <b>✕ {isDryRun ? "It would be refused." : "Refused."}</b> {errorText(error)}
      </p>
      {operation !== undefined && (
        <p>
          Operation {operation}, {op} {pathText(path)}: {reason}.{" "}
          <button type="button" class="link" onClick={() => props.markOperation(operation)}>
            Show it
          </button>
        </p>
      )}
      <Mismatch {...error.problem} />
    </>
  );
}

/** Shows the expected and actual values of a failed `test` operation. */
export function Mismatch({ expected, actual }: Pick<Rejection, "expected" | "actual">) {
  if (expected === undefined) return null;
  return (
    <p>
      Expected <code>{briefJson(expected, 300)}</code>, found <code>{briefJson(actual, 300)}</code>.
    </p>
  );
}

function Changes({ preview }: { preview: Preview }) {
  if (preview === undefined) return <p class="quiet">The document is too large for a preview.</p>;
  const { changes, moreCount, result } = preview;
  if (changes.length === 0) return <p>The document would stay the same.</p>;
  return (
    <>
      <ul aria-label="What would change">
        {changes.map(({ operation, was }) => (
          <li data-op={operation.op}>
            <code>
              {operationText(operation)}
              <span class="quiet">{was}</span>
            </code>
          </li>
        ))}
      </ul>
      {moreCount > 0 && <p class="quiet">and {countText(moreCount)} more</p>}
      <details>
        <summary>The document as it would be</summary>
        <pre tabIndex={0}>{result}</pre>
      </details>
    </>
  );
}
