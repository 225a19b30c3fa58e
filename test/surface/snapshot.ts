/**
 * The text of surface.txt. An indented block has the names of the owners above it:
 *
 *     response queue.list queues
 *     response queue.stats
 *       dead delayed leased
 *       waiting
 */

/** A public name, and what has it. The name has no spaces. */
export type Name = readonly [owner: string, name: string];

const lineMaxLength = 100;
/** Owners with fewer names are equal by chance, and are easier to find in their own place. */
const sharedMinCount = 4;

export function snapshotOf(names: readonly Name[]): string {
  const owners = [...Map.groupBy(names, ([owner]) => owner)]
    .map(([owner, own]) => ({ owner, list: [...new Set(own.map(([, name]) => name))].sort() }))
    .sort((a, b) => (a.owner < b.owner ? -1 : 1));
  const blocks = Map.groupBy(owners, ({ owner, list }) =>
    list.length < sharedMinCount ? owner : list.join("\n"),
  );
  const lines = [...blocks.values()].flatMap((block) => [
    ...block.map(({ owner }) => owner),
    ...wrapped(block[0]?.list ?? []),
  ]);
  return `${lines.join("\n")}\n`;
}

/** Every name of a snapshot, as `owner: name`. */
export function namesIn(snapshot: string): Set<string> {
  const blocks = snapshot.matchAll(/((?:^\S.*\n)+)((?:^ .*\n)+)/gm);
  return new Set(
    blocks.flatMap(([, owners = "", list = ""]) => {
      const names = list.trim().split(/\s+/);
      return owners
        .trim()
        .split("\n")
        .flatMap((owner) => names.map((name) => `${owner}: ${name}`));
    }),
  );
}

function wrapped(names: readonly string[]): string[] {
  const lines: string[] = [];
  for (const name of names) {
    const fits = (lines.at(-1)?.length ?? Infinity) + name.length < lineMaxLength;
    lines.push(`${fits ? lines.pop() : " "} ${name}`);
  }
  return lines;
}
