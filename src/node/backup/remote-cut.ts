/**
 * Fetches cuts of another node's replicas over a dedicated connection. The node taking the backup
 * waits for each response from the host, so only one piece is in flight at a time. The host keeps
 * its files pinned until the reader has passed them or the connection closes.
 *
 *     request                              response
 *     awaited    the partitions            taken, once they are cut
 *     manifest   a partition               manifest: {@link Description}
 *     piece      {@link PieceRequest}      piece: the bytes
 *     values     a partition               values: its next block, or nothing after the last
 *
 * All bodies except file bytes and blocks are JSON. Any response may instead be `end`, with an
 * error message.
 */
import { TrubaError, errorText } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import { sectionsOf } from "../../cluster/transfer/checkpoints.ts";
import { sectionKinds } from "../../cluster/links/frames.ts";
import type { Link } from "../../cluster/links/link.ts";
import { readPositions, readerOf } from "../../cluster/links/messages.ts";
import { stateOfManifest } from "../../partition/manifest-state.ts";
import { type Cut, type Cuts, failureOf, releaseCuts } from "./local-cut.ts";

interface Description extends Pick<Cut, "files" | "level"> {
  readonly manifest: string;
}

interface PieceRequest extends Readonly<Record<"partition" | "offset" | "length", number>> {
  readonly name: string;
}

const readPartition = readerOf(0);
const readDescription = readerOf<Description>({
  manifest: "",
  level: 0,
  files: [{ name: "", bytes: 0 }],
});
const readPieceRequest = readerOf<PieceRequest>({ partition: 0, name: "", offset: 0, length: 0 });

/**
 * Requests cuts from the node named `host`. The link is closed once all cuts are released. A read
 * rejects with TrubaError STOPPED if the host has disconnected or lost its replica.
 */
export async function fetchCuts(link: Link, host: string, ids: readonly number[]): Promise<Cuts> {
  const next = sectionsOf(link);
  const ask = async (kind: number, request: unknown): Promise<Buffer> => {
    link.send(kind, JSON.stringify(request));
    const answer = await next().catch((error: unknown) => {
      throw new TrubaError("STOPPED", `the connection to ${host} was closed: ${errorText(error)}`);
    });
    if (answer.kind !== sectionKinds.end) return answer.body;
    throw new TrubaError("STOPPED", `${host} reports: ${answer.body.toString()}`);
  };
  const held = new Set(ids);
  const release = (partition: number): void => {
    held.delete(partition);
    if (held.size === 0) link.close("the transfer has finished");
  };
  const cuts: Cuts = new Map();
  const begun = await ask(sectionKinds.awaited, ids).catch(failureOf);
  for (const partition of ids) {
    try {
      if (begun instanceof TrubaError) throw begun;
      const { manifest, level, files } = readDescription(
        await ask(sectionKinds.manifest, partition),
      );
      const { valueBytes } = stateOfManifest(Buffer.from(manifest), host, partition);
      cuts.set(partition, {
        manifest: Buffer.from(manifest),
        level,
        files,
        read: (name, offset, length) =>
          ask(sectionKinds.piece, { partition, name, offset, length }),
        valueBytes,
        async *values() {
          if (valueBytes === 0) return;
          for (;;) {
            const block = await ask(sectionKinds.values, partition);
            if (block.length === 0) return;
            yield block;
          }
        },
        release: () => release(partition),
      });
    } catch (error) {
      cuts.set(partition, failureOf(error));
      release(partition);
    }
  }
  return cuts;
}

/** Serves cuts on the host. Resolves once the link is closed and the files are released. */
export async function serveCuts(
  link: Link,
  cutReplicas: (ids: readonly number[]) => Promise<Cuts>,
): Promise<void> {
  const next = sectionsOf(link);
  let cuts: Cuts = new Map();
  let reading = 0;
  let values: { readonly cut: Cut; readonly blocks: AsyncIterator<Buffer, void> } | undefined;
  const cutOf = (partition: number): Cut => {
    const cut =
      cuts.get(partition) ??
      new TrubaError("BADVALUE", `partition ${partition} has no pinned checkpoint`);
    if (cut instanceof TrubaError) throw cut;
    return cut;
  };
  const answer = async (kind: number, body: Buffer): Promise<void> => {
    if (kind === sectionKinds.awaited) {
      releaseCuts(cuts);
      cuts = await cutReplicas(readPositions(body));
      link.send(sectionKinds.taken);
    } else if (kind === sectionKinds.manifest) {
      const { manifest, level, files } = cutOf(readPartition(body));
      const description: Description = { manifest: manifest.toString(), level, files };
      link.send(kind, JSON.stringify(description));
    } else if (kind === sectionKinds.values) {
      const cut = cutOf(readPartition(body));
      if (values?.cut !== cut) values = { cut, blocks: cut.values()[Symbol.asyncIterator]() };
      link.send(kind, (await values.blocks.next()).value ?? "");
    } else {
      const { partition, name, offset, length } = readPieceRequest(body);
      if (offset < 0 || length < 0 || length > limits.backupPieceBytes)
        throw new TrubaError("BADVALUE", `invalid read of ${length} bytes at offset ${offset}`);
      // A backup reads partitions in order, so the earlier ones can be released.
      if (partition > reading) releaseCuts(new Map([...cuts].filter(([id]) => id < partition)));
      reading = partition;
      link.send(kind, await cutOf(partition).read(name, offset, length));
    }
  };
  try {
    for (;;) {
      const request = await next().catch(() => undefined);
      if (request === undefined) return;
      await answer(request.kind, request.body).catch((error: unknown) =>
        link.send(sectionKinds.end, failureOf(error).message),
      );
    }
  } finally {
    releaseCuts(cuts);
    link.close("the transfer has finished");
  }
}
