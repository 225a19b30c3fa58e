/** Shows the document as of any position in its history, given by `?at=` in the address. */
import { useLayoutEffect, useState } from "preact/hooks";
import type { Json } from "../../src/base/json.ts";
import type { PlacedTransaction } from "../../src/protocol/documents.ts";
import { href } from "../address.ts";
import { errorText, sendForJson } from "../http.ts";
import { Notice } from "../parts/layout.tsx";
import { counted, countText } from "../text.ts";
import type { Propose } from "./composer.tsx";
import { differenceOf } from "./difference.ts";
import { transactionText } from "./document-text.ts";
import type { LiveDocument } from "./live.ts";
import { useRefreshed } from "./refreshing.ts";
import { documentUrl, searchHistory } from "./requests.ts";

/** Debounces address updates from the slider, because browsers limit their rate. */
const restMs = 100;

interface Past {
  readonly position: number;
  readonly value: Json;
  readonly transaction: PlacedTransaction | undefined;
}

export interface TimeMachine {
  /** The slider's position; `undefined` for the current state. */
  readonly position: number | undefined;
  /** The state to show. It lags behind the slider while the next one loads. */
  readonly past: Past | undefined;
  readonly error: unknown;
  readonly go: (position: number) => void;
}

export function useTimeMachine(live: LiveDocument, at: number | undefined): TimeMachine {
  const { name, transactions } = live;
  const [moved, setMoved] = useState<{ at: number | undefined } | undefined>(undefined);
  useLayoutEffect(() => {
    if (moved === undefined || moved.at === at) return setMoved(undefined);
    const timer = setTimeout(() => location.replace(href(["documents", name], moved)), restMs);
    return () => clearTimeout(timer);
  }, [moved, at]);
  const { value: past, error } = useRefreshed(
    async (signal) => (at === undefined ? undefined : loadPast(name, at, signal)),
    { keys: [at] },
  );
  const position = moved === undefined ? at : moved.at;
  const go = (to: number): void => setMoved({ at: to < transactions ? to : undefined });
  return { position, past: position === undefined ? undefined : past, error, go };
}

async function loadPast(name: string, position: number, signal: AbortSignal): Promise<Past> {
  const value = await sendForJson<Json>(documentUrl(name, `?at=${position}`), { signal });
  const { transactions } = await searchHistory(name, { end: position, count: 1, signal });
  return { position, value, transaction: transactions[0] };
}

export function TimeSlider({ total, time }: { total: number; time: TimeMachine }) {
  const { position = total, past, go } = time;
  const isNow = time.position === undefined;
  let text = `${countText(position)} of ${countText(total)}`;
  if (isNow) text += ", now";
  else if (past?.position === position)
    text += past.transaction ? `, after ${transactionText(past.transaction)}` : ", the beginning";
  return (
    <div class="row time-slider">
      <button
        type="button"
        aria-label="One transaction earlier"
        disabled={position === 0}
        onClick={() => go(position - 1)}
      >
        ‹
      </button>
      <input
        type="range"
        aria-label="Position in the history"
        aria-valuetext={text}
        max={total}
        value={position}
        disabled={total === 0}
        onInput={(event) => go(event.currentTarget.valueAsNumber)}
      />
      <button
        type="button"
        aria-label="One transaction later"
        disabled={isNow}
        onClick={() => go(position + 1)}
      >
        ›
      </button>
      <button type="button" disabled={isNow} onClick={() => go(total)}>
        Back to now
      </button>
      <output>{text}</output>
      {!isNow && time.error !== undefined && <Notice>{errorText(time.error)}</Notice>}
    </div>
  );
}

export function PastNotice(props: { live: LiveDocument; past: Past; propose: Propose }) {
  const { live, past, propose } = props;
  const when = `after ${counted(past.position, "transaction")}`;
  // Comparing large documents is too slow to repeat for every change.
  const { value: count } = useRefreshed(async () => differenceOf(live.value, past.value).length, {
    keys: [past],
    changes: [live],
    pauseMs: 1_000,
  });
  const restore = (): void =>
    propose?.({
      operations: differenceOf(live.value, past.value),
      purpose: `This patch restores the document as it was ${when}. It becomes a new transaction; the history stays.`,
    });
  return (
    <div class="notice mild row">
      <span role="status">
        This is the document {when}.{" "}
        {count === 0 ? "It is the same now." : count && `${counted(count, "difference")} from now.`}
      </span>
      {propose && (
        <button type="button" onClick={restore}>
          Restore as a new patch…
        </button>
      )}
    </div>
  );
}
