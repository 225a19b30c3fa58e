/** A table of a map's items, and the addresses of their pages. */
import type { ItemInfo } from "../../src/protocol/results/workflow-results.ts";
import type { NamedRun } from "../../src/protocol/retry-preview.ts";
import { href } from "../address.ts";
import { type Column, Table } from "../parts/table.tsx";
import { State, Time } from "../parts/value.tsx";

export interface NamedMap extends NamedRun {
  readonly map: string;
}

export function itemsHref(
  { workflow, id, map }: NamedMap,
  query?: Parameters<typeof href>[1],
): string {
  return href(["workflows", workflow, id, map], query);
}

export function itemHref({ workflow, id, map }: NamedMap, key: string): string {
  return href(["workflows", workflow, id, map, key]);
}

export function ItemTable(props: { label: string; of: NamedMap; items: readonly ItemInfo[] }) {
  const columns: Column<ItemInfo>[] = [
    {
      title: "Item",
      class: "fill",
      cell: ({ key, error }) => (
        <>
          <a href={itemHref(props.of, key)}>{key}</a>
          {error !== undefined && <span class="line bad">{error}</span>}
        </>
      ),
    },
    { title: "State", cell: ({ state }) => <State state={state} /> },
    {
      title: "Last call",
      class: "number minor",
      cell: ({ name, call }) => call?.replace(`${name}/`, ""),
    },
    { title: "Attempts", class: "number minor", cell: ({ attempts }) => attempts || undefined },
    {
      title: "Started",
      class: "number minor",
      cell: ({ startedAtMs }) => <Time ms={startedAtMs} />,
    },
  ];
  return (
    <Table
      label={props.label}
      rows={props.items}
      keyOf={({ cursor }) => cursor}
      columns={columns}
    />
  );
}
