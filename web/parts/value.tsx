/** Renders user data and times, in a table cell or in full. Data is always rendered as text. */
import { useMemo, useState } from "preact/hooks";
import { stateText } from "../../src/protocol/map-texts.ts";
import { sizeText } from "../../src/base/size.ts";
import { useNowMs } from "../node-context.ts";
import { relativeText, timeText } from "../text.ts";
import { hexOf, indented, textOf } from "../values.ts";
import { CopyButton } from "./copy-button.tsx";
import { Badge, type Tone } from "./layout.tsx";

const lineMaxLength = 200;
/** A longer value is truncated until the user asks for all of it. */
const blockMaxLength = 4_000;

/** The beginning of a value, on one line. `wholeBytes` is its size, if this is a preview. */
export function BytesLine({
  base64,
  wholeBytes,
}: {
  base64: string;
  wholeBytes?: number | undefined;
}) {
  const [text, size] = useMemo(() => {
    const bytes = Uint8Array.fromBase64(base64);
    const whole = wholeBytes ?? bytes.length;
    return [textOf(bytes, bytes.length < whole), whole] as const;
  }, [base64, wholeBytes]);
  if (text) return <code class="line">{text.slice(0, lineMaxLength)}</code>;
  return <span class="quiet">{size === 0 ? "empty" : `binary, ${sizeText(size)}`}</span>;
}

export function BytesBlock({ label, base64 }: { label: string; base64: string }) {
  const shown = useMemo(() => {
    const bytes = Uint8Array.fromBase64(base64);
    const text = textOf(bytes);
    const note = `${sizeText(bytes.length)}${text === undefined ? ", binary" : ""}`;
    return { text: text ?? hexOf(bytes), note };
  }, [base64]);
  return <TextBlock label={label} {...shown} />;
}

/** JSON is indented. The button copies the text as it is stored. */
export function TextBlock({ label, text, note }: { label: string; text: string; note?: string }) {
  const [isWhole, setWhole] = useState(false);
  const whole = useMemo(() => indented(text), [text]);
  const isCut = !isWhole && whole.length > blockMaxLength;
  return (
    <div class="value">
      <pre role="group" aria-label={label} tabIndex={0}>
        {isCut ? `${whole.slice(0, blockMaxLength)}…` : whole}
      </pre>
      <div class="actions">
        <CopyButton label={`Copy: ${label}`} text={() => text} />
        {isCut && (
          <button type="button" onClick={() => setWhole(true)}>
            Show all
          </button>
        )}
        <span class="quiet">{note}</span>
      </div>
    </div>
  );
}

/** A log time, relative to now. The verbs use 0 for "never". */
export function Time({ ms, exact }: { ms: number | undefined; exact?: boolean }) {
  const nowMs = useNowMs();
  if (!ms) return <span class="quiet">–</span>;
  return (
    <time title={timeText(ms)}>
      {relativeText(ms, nowMs)}
      {exact && <small class="line">{timeText(ms).slice(0, -4)}</small>}
    </time>
  );
}

const tones: Readonly<Record<string, Tone>> = {
  leased: "active",
  running: "active",
  active: "active",
  inProgress: "active",
  undoing: "mild",
  undoFailed: "bad",
  done: "good",
  paused: "mild",
  blocked: "mild",
  timeout: "mild",
  expired: "mild",
  dead: "bad",
  failed: "bad",
};

/** The state of a task, session, run, step or schedule. */
export function State({ state }: { state: string }) {
  return <Badge tone={tones[state]}>{stateText(state)}</Badge>;
}
