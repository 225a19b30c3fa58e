/** The patch editor: validates a patch as it is typed, and applies it or performs a dry run. */
import { useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import { must } from "../../src/base/assert.ts";
import { BrowserRandom } from "../../src/base/browser-random.ts";
import { RequestIds } from "../../src/client/request-ids.ts";
import { copyOf } from "../../src/patch/container.ts";
import type { Accepted } from "../../src/protocol/documents.ts";
import { sendForJson } from "../http.ts";
import { Card } from "../parts/layout.tsx";
import { counted } from "../text.ts";
import { patchText } from "./document-text.ts";
import type { LiveDocument } from "./live.ts";
import { type Operation, guarded } from "./operations.ts";
import { type TextRange, checkPatch, elementRanges } from "./patch-check.ts";
import { type Outcome, PatchOutcome, previewOf } from "./patch-outcome.tsx";

/** A patch that another card puts into the form, which then performs a dry run of it. */
export interface Draft {
  readonly operations: readonly Operation[];
  readonly purpose: string;
}

/** Puts a draft into the form; `undefined` if the token has no write access. */
export type Propose = ((draft: Draft) => void) | undefined;

/** The first three come from the course exercise and produce {"0":["Hello","World"]}. */
const examples: Readonly<Record<string, readonly Operation[]>> = {
  "Make a list": [{ op: "add", path: "/0", value: [] }],
  "Append Hello": [{ op: "add", path: "/0/-", value: "Hello" }],
  "Append World": [{ op: "add", path: "/0/-", value: "World" }],
  "Change only if": [
    { op: "test", path: "/0/0", value: "Hello" },
    { op: "replace", path: "/0/0", value: "Привет" },
  ],
  Move: [{ op: "move", from: "/0/1", path: "/0/0" }],
  Copy: [{ op: "copy", from: "/0", path: "/copy" }],
  Remove: [{ op: "remove", path: "/0" }],
  Object: [
    { op: "add", path: "/users", value: {} },
    { op: "add", path: "/users/anna", value: { age: 30 } },
  ],
};

interface ComposerProps {
  readonly live: LiveDocument;
  /** `undefined` if the document does not exist yet. */
  readonly hash: string | undefined;
  readonly draft: Draft | undefined;
}

export function Composer({ live, hash, draft }: ComposerProps) {
  const field = useRef<HTMLTextAreaElement>(null);
  const [text, setText] = useState("");
  const [note, setNote] = useState("");
  const [untilFinal, setUntilFinal] = useState(false);
  const [ifUnchanged, setIfUnchanged] = useState(false);
  const { outcome, send, clear } = useSending(live, { hash, untilFinal, ifUnchanged });
  const { operations, mistakes } = useMemo(() => checkPatch(text), [text]);
  const isBlocked = operations.length === 0 || outcome?.kind === "waiting";
  const fill = (patch: readonly Operation[], purpose = ""): void => {
    setText(patchText(patch));
    setNote(purpose);
    clear();
    field.current?.focus();
  };
  useLayoutEffect(() => {
    if (draft === undefined) return;
    fill(draft.operations, draft.purpose);
    if (draft.operations.length > 0) void send(patchText(draft.operations), true);
  }, [draft]);
  const submit = (event: Event, isDryRun: boolean): void => {
    event.preventDefault();
    if (isBlocked) return;
    setNote("");
    void send(text, isDryRun);
  };
  const guard = (): void => {
    const patch = guarded(operations, live.value);
    fill(patch, guardText(patch.length - operations.length));
  };
  const mark = ({ from, to }: TextRange): void => {
    const area = must(field.current);
    area.focus();
    area.setSelectionRange(from, to);
    const linePx = Number.parseFloat(getComputedStyle(area).lineHeight);
    area.scrollTop = (text.slice(0, from).split("\n").length - 1) * linePx;
  };
  const markOperation = (at: number): void => {
    const range = elementRanges(text)[at];
    if (range !== undefined) mark(range);
  };
  return (
    <Card title="Change">
      <form class="composer" onSubmit={(event) => submit(event, false)}>
        <Examples fill={fill} />
        <textarea
          ref={field}
          rows={7}
          spellcheck={false}
          aria-label="JSON Patch"
          aria-describedby="patch-check"
          aria-invalid={mistakes.length > 0}
          value={text}
          onInput={(event) => setText(event.currentTarget.value)}
          onKeyDown={(event) => {
            const isShortcut = event.key === "Enter" && (event.ctrlKey || event.metaKey);
            if (isShortcut) submit(event, event.shiftKey);
          }}
        />
        <Check operations={operations} mistakes={mistakes} mark={mark} />
        <div class="row">
          <button type="submit" aria-disabled={isBlocked}>
            Apply
          </button>
          <button type="button" aria-disabled={isBlocked} onClick={(event) => submit(event, true)}>
            Dry run
          </button>
          <button type="button" disabled={isBlocked} onClick={guard}>
            Guard with tests
          </button>
          <button type="button" disabled={isBlocked} onClick={() => fill(operations)}>
            Format
          </button>
        </div>
        <div class="row">
          <Option label="Wait until it is final" set={setUntilFinal} />
          <Option label="Only if the document is unchanged" set={setIfUnchanged} />
        </div>
        <small>Ctrl+Enter applies the patch. Ctrl+Shift+Enter performs a dry run.</small>
      </form>
      <div class="patch-outcome" role="status" aria-label="Outcome of the patch">
        {note && <p>{note}</p>}
        {outcome && <PatchOutcome outcome={outcome} markOperation={markOperation} />}
      </div>
    </Card>
  );
}

function useSending(
  live: LiveDocument,
  options: { hash: string | undefined; untilFinal: boolean; ifUnchanged: boolean },
) {
  const { hash, untilFinal, ifUnchanged } = options;
  const [outcome, setOutcome] = useState<Outcome | undefined>(undefined);
  /**
   * The last patch that may have been applied without a response. Sending it again reuses its id.
   */
  const unconfirmed = useRef<{ body: string; id: string } | undefined>(undefined);
  const send = async (body: string, isDryRun: boolean): Promise<void> => {
    const waiting = { kind: "waiting", isDryRun, untilFinal } as const;
    setOutcome(waiting);
    // Take a copy, because the live value may change before the response arrives.
    const before = isDryRun ? copyOf(live.value) : null;
    if (!isDryRun && unconfirmed.current?.body !== body)
      unconfirmed.current = { body, id: new RequestIds(new BrowserRandom()).next() };
    const sent = isDryRun ? undefined : unconfirmed.current;
    const headers = {
      "content-type": "application/json",
      ...(sent && { "idempotency-key": sent.id }),
    };
    const request = JSON.stringify({
      document: live.name,
      patch: body,
      ...(isDryRun ? { dryRun: true } : { untilFinal }),
      ...(ifUnchanged && { ifHash: hash ?? "none" }),
    });
    const post = { method: "POST", headers, body: request };
    const answer = await sendForJson<Accepted>("v1/doc.patch", post).then(
      (accepted): Outcome =>
        isDryRun
          ? { kind: "tried", accepted, preview: previewOf(before, accepted) }
          : { kind: "applied", accepted },
      (error: unknown): Outcome => ({ kind: "failed", isDryRun, error }),
    );
    if (answer.kind === "applied" && unconfirmed.current === sent) unconfirmed.current = undefined;
    // The outcome of a write is always shown; that of a dry run only while its patch is current.
    setOutcome((current) => (current === waiting || !isDryRun ? answer : current));
  };
  return { outcome, send, clear: () => setOutcome(undefined) };
}

function guardText(tests: number): string {
  return tests === 0
    ? "Nothing to guard: no operation overwrites or removes an existing value without a test."
    : `Added ${counted(tests, "test")}. The patch now fails if a value that it overwrites has changed.`;
}

function Examples({ fill }: { fill: (patch: readonly Operation[]) => void }) {
  return (
    <div class="row" role="group" aria-label="Examples">
      {Object.entries(examples).map(([name, patch]) => (
        <button type="button" onClick={() => fill(patch)}>
          {name}
        </button>
      ))}
    </div>
  );
}

function Check(props: ReturnType<typeof checkPatch> & { mark: (range: TextRange) => void }) {
  const { operations, mistakes, mark } = props;
  let summary = "Write a JSON Patch, or begin with an example.";
  if (operations.length > 0) summary = `${counted(operations.length, "operation")}, well-formed`;
  if (mistakes.length > 0) summary = counted(mistakes.length, "mistake");
  return (
    <div id="patch-check" class={mistakes.length > 0 ? "bad" : "quiet"}>
      <span role="status">{summary}</span>
      <ul>
        {mistakes.slice(0, 8).map((mistake) => (
          <li>
            {mistake.text}{" "}
            <button
              type="button"
              class="link"
              aria-label={`Show: ${mistake.text}`}
              onClick={() => mark(mistake)}
            >
              Show
            </button>
          </li>
        ))}
      </ul>
    </div>
  );
}

function Option({ label, set }: { label: string; set: (isChecked: boolean) => void }) {
  return (
    <label>
      <input type="checkbox" onChange={(event) => set(event.currentTarget.checked)} /> {label}
    </label>
  );
}
