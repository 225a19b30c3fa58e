/**
 * How an entry is stored in the WAL, whose records lack an entry kind. A batch is stored unchanged;
 * an entry of another kind is wrapped:
 *
 *     u8[8] marker "\xfeTRUBAE\x01"   u8 kind   data
 *
 * A batch that happens to begin with the marker is wrapped too, so any bytes can be a batch.
 */
import { TrubaError } from "../../base/errors.ts";
import { type EntryKind, type Proposal, entryKinds } from "../../raft/vocabulary.ts";

const marker = Buffer.from("fe54525542414501", "hex");
const markerFirst = 0xfe;
const wrapBytes = marker.length + 1;

/** Encodes an entry as the body of a WAL record. */
export function storedBody({ kind, data }: Proposal): Buffer {
  if (kind === entryKinds.normal && !isWrapped(data)) return data;
  return Buffer.concat([marker, Buffer.of(kind), data]);
}

/** Decodes a record's body. Throws TrubaError DATAVERSION on an unknown kind. */
export function fromStoredBody(body: Buffer): Proposal {
  if (!isWrapped(body)) return { kind: entryKinds.normal, data: body };
  const kind = body[marker.length];
  if (!isEntryKind(kind)) {
    throw new TrubaError(
      "DATAVERSION",
      `a log entry has unknown kind ${kind}; this version supports kinds ${entryKinds.normal} and ${entryKinds.configuration}`,
    );
  }
  return { kind, data: body.subarray(wrapBytes) };
}

function isWrapped(bytes: Buffer): boolean {
  return bytes[0] === markerFirst && bytes.subarray(0, marker.length).equals(marker);
}

function isEntryKind(kind: number | undefined): kind is EntryKind {
  return kind === entryKinds.normal || kind === entryKinds.configuration;
}
