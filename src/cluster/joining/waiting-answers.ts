/** What waiting nodes tell each other in the text of `NO BUSY`. The previous release parses it too. */

/** An empty node's advertised address, and its `--join` list with commas. */
type EmptyNode = Readonly<Record<"address" | "list", string | undefined>>;

export function emptyAnswer({ address, list }: EmptyNode): string {
  return `empty ${address} ${list}`;
}

/** The fields are `undefined` for any other text. */
export function readEmptyAnswer(text: string): EmptyNode {
  const [, address, list] = /^empty (\S+) (\S+)$/.exec(text) ?? [];
  return { address, list };
}

interface RestoredNode {
  readonly restoreId: string;
  readonly node: number;
  readonly name: string;
  readonly source: string;
}

export function restoredAnswer({ restoreId, node, name, source }: RestoredNode): string {
  return `restored ${restoreId} ${node} ${name} ${source}`;
}

export function readRestoredAnswer(text: string): RestoredNode | undefined {
  const [, restoreId, node, name = "", source = ""] =
    /^restored (\S+) (\d+) (\S+) (\S+)$/.exec(text) ?? [];
  return restoreId === undefined ? undefined : { restoreId, node: Number(node), name, source };
}
