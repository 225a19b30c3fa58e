/** Tables, and the links between their pages. */
import type { ComponentChildren } from "preact";
import { countText } from "../text.ts";

/** Rows on one page of a list. */
export const rowsPerPage = 25;

export interface Column<Row> {
  readonly title: string;
  readonly cell: (row: Row) => ComponentChildren;
  /** `number` aligns right, `minor` is hidden on narrow screens, `fill` takes the spare width. */
  readonly class?: string;
  /** The address that sorts by this column, and its order if the table is sorted by it. */
  readonly sort?: { readonly href: string; readonly order: "ascending" | "descending" | undefined };
}

interface TableProps<Row> {
  readonly label: string;
  readonly rows: readonly Row[];
  /** A stable row key, which preserves the focus when other rows are added or removed. */
  readonly keyOf: (row: Row) => string | number;
  /** The first column names the row. `false` leaves a column out. */
  readonly columns: readonly (Column<Row> | false)[];
}

export function Table<Row>({ label, rows, keyOf, columns }: TableProps<Row>) {
  const shown = columns.filter((column) => column !== false);
  return (
    <div class="wide" role="group" aria-label={label} tabIndex={0}>
      <table aria-label={label}>
        <thead>
          <tr>
            {shown.map(({ title, sort, class: classes }) => (
              <th scope="col" class={classes} aria-sort={sort?.order}>
                {sort ? <a href={sort.href}>{title}</a> : title}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map((row) => (
            <tr key={keyOf(row)}>
              {shown.map(({ cell, class: classes }, at) =>
                at === 0 ? (
                  <th scope="row" class={classes}>
                    {cell(row)}
                  </th>
                ) : (
                  <td class={classes}>{cell(row)}</td>
                ),
              )}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

/** A count that links to the list of the counted items. */
export function CountLink({ count, href, bad }: { count: number; href: string; bad?: boolean }) {
  if (count === 0) return <span class="quiet">0</span>;
  return (
    <a href={href} class={bad ? "bad" : undefined}>
      {countText(count)}
    </a>
  );
}

interface PagerProps {
  /** Each link is its text and its address, or `false` if there is no such page. */
  readonly links: Readonly<Record<string, string | false>>;
  readonly note?: string | undefined;
}

export function Pager({ links, note }: PagerProps) {
  const shown = Object.entries(links).flatMap(([text, to]) =>
    to === false
      ? []
      : [
          <a key={text} href={to}>
            {text}
          </a>,
        ],
  );
  return shown.length === 0 ? null : (
    <nav class="pager" aria-label="Pages">
      <span class="quiet">{note}</span>
      {shown}
    </nav>
  );
}
