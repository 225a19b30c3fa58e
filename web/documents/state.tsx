/** Shows the current or a past state as a tree, with a search and details of the selected row. */
import { useLayoutEffect, useMemo, useState } from "preact/hooks";
import { errorText } from "../http.ts";
import { CopyButton } from "../parts/copy-button.tsx";
import { Card } from "../parts/layout.tsx";
import { counted, countText } from "../text.ts";
import type { Propose } from "./composer.tsx";
import { excerpt, pathText, transactionText } from "./document-text.ts";
import { JsonTree } from "./json-tree.tsx";
import type { LiveDocument } from "./live.ts";
import { useRefreshed } from "./refreshing.ts";
import { searchHistory, writesAt } from "./requests.ts";
import { PastNotice, type TimeMachine, TimeSlider } from "./time-machine.tsx";
import {
  type Row,
  Rows,
  find,
  firstExpansion,
  fullExpansion,
  revealed,
  rootOnly,
  toggled,
} from "./tree-rows.ts";

/** A value longer than this is not copied into the patch editor. */
const editedMaxLength = 100_000;

interface StateProps {
  readonly live: LiveDocument;
  readonly time: TimeMachine;
  /** A pointer to reveal and select. Passing a new object triggers that again. */
  readonly wanted: { readonly pointer: string } | undefined;
  readonly propose: Propose;
}

export function State({ live, time, wanted, propose }: StateProps) {
  const { value } = time.past ?? live;
  const [expansion, setExpansion] = useState(() => firstExpansion(value));
  // The selection follows its pointer. If that row disappears, it keeps its place in the list.
  const [selection, setSelection] = useState<{ pointer?: string; index: number }>({ index: 0 });
  const [text, setText] = useState("");
  const [note, setNote] = useState("");
  const rows = useMemo(() => new Rows(value, expansion), [time.past ?? live.shape, expansion]);
  const found = selection.pointer === undefined ? -1 : rows.indexOf(selection.pointer);
  const index = found >= 0 ? found : Math.min(selection.index, rows.length - 1);
  const selected = rows.at(index);
  const select = (at: number): void => {
    const { kind, pointer } = rows.at(at);
    setSelection(kind === "more" ? { index: at } : { pointer, index: at });
  };
  const reveal = (pointer: string): void => {
    setExpansion(revealed(expansion, value, pointer));
    setSelection({ pointer, index });
  };
  useLayoutEffect(() => wanted && reveal(wanted.pointer), [wanted]);
  const findNext = (event: Event): void => {
    event.preventDefault();
    if (text === "") return;
    const { pointer, count, place } = find(value, { text, after: selected.pointer });
    setNote(count === 0 ? "No match." : `Match ${countText(place)} of ${countText(count)}.`);
    if (pointer !== undefined) reveal(pointer);
  };
  const openAll = (): void => {
    const full = fullExpansion(value);
    setExpansion(full.expansion);
    setNote(full.isComplete ? "" : "The document is too large to open all of it.");
  };
  const closeAll = (): void => {
    setExpansion(rootOnly);
    setNote("");
    select(0);
  };
  return (
    <Card title="State" note={<span role="status">{note}</span>}>
      <form class="row" onSubmit={findNext}>
        <input
          type="search"
          aria-label="Find a name or a value"
          placeholder="Find (Enter for the next match)"
          spellcheck={false}
          value={text}
          onInput={(event) => {
            setText(event.currentTarget.value);
            setNote("");
          }}
        />
        <button type="button" onClick={openAll}>
          Open all
        </button>
        <button type="button" onClick={closeAll}>
          Close all
        </button>
        <CopyButton text={() => JSON.stringify(value)}>Copy JSON</CopyButton>
      </form>
      <TimeSlider total={live.transactions} time={time} />
      {time.past && <PastNotice live={live} past={time.past} propose={propose} />}
      <JsonTree
        rows={rows}
        index={index}
        selection={selection}
        highlights={time.past ? undefined : live.highlights}
        select={select}
        toggle={(row) => setExpansion(toggled(expansion, row))}
      />
      <Selected live={live} row={selected} propose={propose} />
    </Card>
  );
}

function Selected({ live, row, propose }: { live: LiveDocument; row: Row; propose: Propose }) {
  const { pointer, value } = row;
  const [asked, setAsked] = useState<{ pointer: string } | undefined>(undefined);
  useLayoutEffect(() => setAsked(undefined), [pointer]);
  const change = (): void => {
    const isSmall = JSON.stringify(value).length <= editedMaxLength;
    propose?.({
      operations: [{ op: "replace", path: pointer, value: isSmall ? value : null }],
      purpose: `This patch replaces ${pathText(pointer)}. Edit its value before you apply it.`,
    });
  };
  return (
    <div class="selected-row">
      <div class="row">
        <code>{pointer || '"" (the whole document)'}</code>
        <CopyButton text={() => pointer}>Copy pointer</CopyButton>
        <CopyButton text={() => JSON.stringify(value)}>Copy value</CopyButton>
        <button type="button" onClick={() => setAsked({ pointer })}>
          Last writer
        </button>
        {propose && (
          <button type="button" onClick={change}>
            Change…
          </button>
        )}
      </div>
      <p class="quiet" role="status">
        {asked && <LastWriter live={live} asked={asked} />}
      </p>
      {typeof value === "string" && value.length > 60 && (
        <pre tabIndex={0}>{excerpt(value, 2_000)}</pre>
      )}
    </div>
  );
}

function LastWriter({ live, asked }: { live: LiveDocument; asked: { pointer: string } }) {
  const load = async (signal: AbortSignal): Promise<string> => {
    const end = live.transactions;
    const matches = writesAt(live.value, asked.pointer);
    const search = { end, count: 1, verdict: "ok", matches, signal };
    const { transactions, from } = await searchHistory(live.name, search);
    const [writer] = transactions;
    if (writer === undefined)
      return `Not written in the last ${counted(end - from + 1, "transaction")}.`;
    const position = `position ${countText(writer.position)}${writer.final ? "" : ", tentative"}`;
    return `Written by ${transactionText(writer)}, ${position}. Array indexes may have shifted since.`;
  };
  const { value = "Searching the history…", error } = useRefreshed(load, { keys: [asked] });
  return <>{error === undefined ? value : errorText(error)}</>;
}
