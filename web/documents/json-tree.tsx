/**
 * A JSON tree that follows the ARIA tree pattern: arrow keys move, expand and collapse. Only rows
 * near the viewport are rendered, so a 5 MB document scrolls as fast as a small one.
 */
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { must } from "../../src/base/assert.ts";
import { isContainer } from "../../src/patch/container.ts";
import { countText } from "../text.ts";
import { briefJson, shortened } from "./document-text.ts";
import { type Row, type Rows, parentOf, sizeOf } from "./tree-rows.ts";

/** Must match the row height in documents.css, which shows at most 28 rows. */
const rowPx = 22;
const renderedCount = 64;
const scrollStepCount = 12;
/** Browsers do not support much taller elements. */
const heightMaxPx = 22_000_000;

interface TreeProps {
  readonly rows: Rows;
  /** The selected row. It is scrolled into view whenever `selection` is a new object. */
  readonly index: number;
  readonly selection: object;
  readonly highlights: ReadonlyMap<string, number> | undefined;
  readonly select: (index: number) => void;
  readonly toggle: (row: Row) => void;
}

export function JsonTree({ rows, index, selection, highlights, select, toggle }: TreeProps) {
  const box = useRef<HTMLDivElement>(null);
  const [first, setFirst] = useState(0);
  const followScroll = (): void => {
    const steps = Math.floor(must(box.current).scrollTop / rowPx / scrollStepCount);
    setFirst(Math.max(0, steps - 1) * scrollStepCount);
  };
  useLayoutEffect(() => {
    const tree = must(box.current);
    const lowest = (index + 1) * rowPx - tree.clientHeight;
    tree.scrollTop = Math.min(index * rowPx, Math.max(tree.scrollTop, lowest));
    followScroll();
  }, [selection]);
  const press = (event: KeyboardEvent): void => {
    const row = rows.at(index);
    const page = Math.max(1, Math.floor(must(box.current).clientHeight / rowPx) - 1);
    const parent = rows.indexOf(row.kind === "more" ? row.pointer : parentOf(row.pointer));
    const targets: Readonly<Record<string, number | "toggle">> = {
      ArrowDown: index + 1,
      ArrowUp: index - 1,
      PageDown: index + page,
      PageUp: index - page,
      Home: 0,
      End: rows.length - 1,
      ArrowRight: row.kind === "closed" ? "toggle" : index + 1,
      ArrowLeft: row.kind === "open" ? "toggle" : parent,
      Enter: "toggle",
      " ": "toggle",
    };
    const target = targets[event.key];
    if (target === undefined || event.ctrlKey || event.altKey || event.metaKey) return;
    event.preventDefault();
    if (target === "toggle") toggle(row);
    else select(Math.max(0, Math.min(target, rows.length - 1)));
  };
  const isRendered = index >= first && index < first + renderedCount;
  return (
    <div
      ref={box}
      role="tree"
      tabIndex={0}
      aria-label="State of the document"
      aria-activedescendant={isRendered ? `tree-row-${index}` : undefined}
      onScroll={followScroll}
      onKeyDown={press}
    >
      <div
        role="presentation"
        style={{ height: `${Math.min(rows.length * rowPx, heightMaxPx)}px` }}
      >
        {rows.slice(first, first + renderedCount).map((row, offset) => {
          const at = first + offset;
          const { kind, pointer, depth } = row;
          return (
            <div
              key={kind === "more" ? `more${pointer}` : pointer}
              id={`tree-row-${at}`}
              role="treeitem"
              class={(highlights?.get(pointer) ?? 0) > Date.now() ? "changed" : undefined}
              style={{ top: `${at * rowPx}px`, paddingLeft: `${6 + Math.min(depth, 40) * 16}px` }}
              aria-level={depth + 1}
              aria-posinset={row.position}
              aria-setsize={row.siblings}
              aria-selected={at === index}
              aria-expanded={kind === "open" || kind === "closed" ? kind === "open" : undefined}
              onClick={() => {
                select(at);
                toggle(row);
              }}
            >
              <RowText row={row} />
            </div>
          );
        })}
      </div>
    </div>
  );
}

function RowText({ row: { kind, key, value, position, siblings } }: { row: Row }) {
  if (kind === "more")
    return (
      <span class="quiet">… {countText(siblings - position + 1)} more; expand to show them</span>
    );
  const size = sizeOf(value);
  const inside = size === 0 ? "" : ` ${countText(size)} `;
  return (
    <>
      <span class="marker" aria-hidden="true">
        {size > 0 && (kind === "open" ? "▾" : "▸")}
      </span>
      {typeof key === "number" && <span class="quiet">{key}: </span>}
      {typeof key === "string" && <span class="json-name">{nameText(key)}: </span>}
      {isContainer(value) ? (
        <span class="quiet">
          {Array.isArray(value) ? `[${inside}]` : `{${inside}}`}
          {kind === "closed" && size > 0 && `  ${briefJson(value, 120)}`}
        </span>
      ) : (
        <span class={value === null ? "quiet" : `json-${typeof value}`}>
          {briefJson(value, 400)}
        </span>
      )}
    </>
  );
}

/** Formats a member name, quoting it only if it could be misread. */
function nameText(name: string): string {
  const short = shortened(name, 120);
  return /^[^\s":{}[\],]+$/.test(short) ? short : JSON.stringify(short);
}
