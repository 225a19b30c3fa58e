/** A diagram of this node and its links. The tables below it give the same information as text. */
import type { LinkStatus } from "../../src/documents/vocabulary.ts";
import { countText, spanText } from "../text.ts";
import { shortened } from "./document-text.ts";
import type { Peers } from "./requests.ts";

const selfX = 70;
const peerX = 270;
const rowHeight = 40;
/** Labels sit near the peer's end of a line, where the lines are further apart. */
const labelShare = 0.7;

interface Peer {
  readonly name: string;
  readonly isPlain: boolean;
  readonly link?: LinkStatus;
}

export function linkStateText({ state }: LinkStatus): string {
  return state === "waiting" ? "down" : state;
}

export function LinkMap({ status, links }: Peers) {
  const peers = peersOf({ status, links });
  if (peers.length === 0) return null;
  const self = status?.source ?? "this node";
  const height = Math.max(80, peers.length * rowHeight);
  const middle = height / 2;
  const states = peers.map(
    ({ name, link }) => `${name}: ${link ? linkStateText(link) : "no link"}`,
  );
  return (
    <svg
      class="link-map"
      role="img"
      viewBox={`0 0 430 ${height}`}
      aria-label={`Links of ${self}. ${states.join(", ")}`}
    >
      {peers.map(({ name, isPlain, link }, at) => {
        const y = ((at + 0.5) * height) / peers.length;
        return (
          <g key={name} data-state={link?.state ?? "none"}>
            {link && <line x1={selfX} y1={middle} x2={peerX} y2={y} />}
            {link && (
              <text
                class="link-label"
                x={selfX + (peerX - selfX) * labelShare}
                y={middle + (y - middle) * labelShare - 6}
                text-anchor="middle"
              >
                {labelOf(link)}
              </text>
            )}
            {isPlain ? (
              <rect x={peerX - 9} y={y - 9} width={18} height={18} rx={3} />
            ) : (
              <circle cx={peerX} cy={y} r={10} />
            )}
            <text x={peerX + 16} y={y + 4}>
              {shortened(name, 18)}
            </text>
          </g>
        );
      })}
      <circle cx={selfX} cy={middle} r={10} />
      <text x={selfX} y={middle + 28} text-anchor="middle">
        {shortened(self, 18)}
      </text>
    </svg>
  );
}

/** Lists each peer once with its best link. A peer with no known name is shown by its address. */
function peersOf({ status, links }: Peers): Peer[] {
  const peers = new Map<string, Peer>();
  for (const { source: name, kind } of status?.members ?? [])
    if (kind !== "self") peers.set(name, { name, isPlain: kind === "plain" });
  for (const link of links) {
    const name = link.source ?? link.address;
    if (peers.get(name)?.link?.state !== "up")
      peers.set(name, { name, isPlain: link.kind === "plain", link });
  }
  return [...peers.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
}

function labelOf(link: LinkStatus): string {
  const { state, roundTripMs, backlog } = link;
  if (state !== "up") return linkStateText(link);
  const time = roundTripMs === null ? "up" : spanText(roundTripMs);
  return backlog === 0 ? time : `${time}, ${countText(backlog)} to send`;
}
