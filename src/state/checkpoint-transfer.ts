/**
 * Both ends of a checkpoint transfer between replicas: exporter and receiver, without the
 * transport. See "Transfer" in docs/inside/checkpoint-format.md.
 */
import { assert, must } from "../base/assert.ts";
import { TrubaError } from "../base/errors.ts";
import type { FileHandle, FileSystem } from "../base/files/file-system.ts";
import { limits } from "../base/limits.ts";
import { checkWholeFile } from "./checkpoint-check.ts";
import { decodeManifest, encodeManifest } from "./manifest.ts";
import type { Manifest } from "./manifest.ts";
import {
  checkFileHeader,
  damaged,
  incomingName,
  readFileFooter,
  sortedFileName,
  fileFooterBytes,
  fileHeaderBytes,
  writeFileFooter,
  writeFileHeader,
} from "./sorted-file-format.ts";
import type { SortedFile } from "./sorted-file-format.ts";
import { type SortedFilePlace, type SortedFileRow, eachLiveRow } from "./sorted-file-merge.ts";

export interface ExportedFile {
  readonly name: string;
  readonly bytes: number;
}

/**
 * An exported checkpoint. Its files stay until {@link release}, even if the store replaces them.
 */
export class ExportedCheckpoint {
  /** The encoded manifest, to be passed to {@link CheckpointReceiver.begin}. */
  readonly manifest: Buffer;
  /** The sorted files, in the order in which the receiver must write them. */
  readonly files: readonly ExportedFile[];
  readonly #source: SortedFilePlace;
  readonly #sortedFiles: readonly SortedFile[];
  readonly #onRelease: () => void;
  readonly #handles = new Map<string, FileHandle>();
  /** The reads in progress. */
  readonly #reading = new Set<Promise<unknown>>();
  #released = false;
  #closed = false;

  /** Use `CheckpointStore.exportFiles` to create one. */
  constructor(source: SortedFilePlace, manifest: Manifest, onRelease: () => void) {
    this.#source = source;
    this.#sortedFiles = manifest.sortedFiles;
    this.manifest = encodeManifest(manifest);
    this.files = manifest.sortedFiles.map(({ id, bytes }) => ({ name: sortedFileName(id), bytes }));
    this.#onRelease = onRelease;
  }

  /**
   * Reads `length` bytes at `offset` from one of the {@link files}, or fewer at its end. The
   * receiver verifies them. Reads may overlap. Throws TrubaError NOTFOUND for an unknown file,
   * STOPPED after a release, and system errors.
   */
  async read(name: string, offset: number, length: number): Promise<Buffer> {
    this.#mustBeHeld();
    const file = this.files.find((one) => one.name === name);
    if (file === undefined) throw new TrubaError("NOTFOUND", `the checkpoint has no file ${name}`);
    assert(offset >= 0, "an offset must not be negative");
    assert(length >= 0, "a length must not be negative");
    const target = Buffer.allocUnsafe(Math.max(0, Math.min(length, file.bytes - offset)));
    const handle = this.#handles.getOrInsertComputed(name, () =>
      this.#source.files.openSync(`${this.#source.directory}/${name}`, "read"),
    );
    return target.subarray(0, await this.#during(handle.read(target, offset)));
  }

  /**
   * Visits the live rows. Throws TrubaError DATADAMAGED, STOPPED after a release, or system errors.
   */
  async eachRow(visit: (row: SortedFileRow) => void): Promise<void> {
    this.#mustBeHeld();
    const scan = eachLiveRow(this.#source, this.#sortedFiles, (row) => {
      this.#mustBeHeld();
      visit(row);
    });
    await this.#during(scan);
  }

  /** Allows the files to be deleted once the reads in progress have finished. Idempotent. */
  release(): void {
    this.#released = true;
    this.#closeIfReleased();
  }

  /** Releases the checkpoint and waits for the reads in progress. Never throws. */
  async end(): Promise<void> {
    this.release();
    await Promise.allSettled(this.#reading);
  }

  #mustBeHeld(): void {
    if (this.#released) throw new TrubaError("STOPPED", "the exported checkpoint was released");
  }

  async #during<T>(reading: Promise<T>): Promise<T> {
    this.#reading.add(reading);
    try {
      return await reading;
    } finally {
      this.#reading.delete(reading);
      this.#closeIfReleased();
    }
  }

  #closeIfReleased(): void {
    if (!this.#released || this.#reading.size > 0 || this.#closed) return;
    this.#closed = true;
    for (const handle of this.#handles.values()) handle.closeSync();
    this.#handles.clear();
    this.#onRelease();
  }
}

/** Another replica's checkpoint, complete and durable on this node, and ready to be adopted. */
export interface ReceivedCheckpoint {
  /** The state stored in the sender's manifest. */
  readonly state: Readonly<Record<string, unknown>>;
  /** The sorted files, renumbered with ids of this store. */
  readonly sortedFiles: readonly SortedFile[];
}

/** The parts of the checkpoint store that a receiver uses. */
export interface ReceiverStore {
  readonly files: FileSystem;
  readonly directory: string;
  readonly partition: number;
  /** Returns an unused file id. */
  nextFileId(): number;
  /** Removes a file. A failed removal is retried later. */
  remove(path: string): Promise<void>;
  /** Called when the entire checkpoint has been received and verified. */
  received(checkpoint: ReceivedCheckpoint): void;
  /** Called when the receiver is finished: its files are closed, and either removed or adopted. */
  ended(): void;
}

/** A sorted file that is being received. */
interface Arrival {
  readonly sent: SortedFile;
  /** The sorted file's id in this store. */
  readonly id: number;
  written: number;
}

/**
 * Writes an incoming checkpoint into `incoming/`, under this store's file ids. Calls must not
 * overlap: first `begin`, then `write` for every piece of every file in order, then `finish`. After
 * any error the checkpoint must be fetched again; `abandon` or the next start removes the files.
 */
export class CheckpointReceiver {
  readonly #store: ReceiverStore;
  readonly #directory: string;
  #manifest: Manifest | undefined;
  #arrivals: readonly Arrival[] = [];
  #open: { readonly arrival: Arrival; readonly handle: FileHandle } | undefined;
  #unsynced = 0;
  #working: Promise<unknown> | undefined;
  #state: "arriving" | "received" | "ended" = "arriving";

  /** Use `CheckpointStore.receive` to create one. */
  constructor(store: ReceiverStore) {
    this.#store = store;
    this.#directory = `${store.directory}/${incomingName}`;
  }

  /**
   * Starts the transfer with the sender's manifest. Throws TrubaError DATADAMAGED or DATAVERSION if
   * the manifest is unreadable or has no state.
   */
  begin(manifest: Uint8Array): Promise<void> {
    return this.#work(async () => this.#begin(manifest));
  }

  /**
   * Writes a file's next piece. Throws system errors, or TrubaError DATADAMAGED if the piece does
   * not match the manifest.
   */
  write(name: string, chunk: Uint8Array): Promise<void> {
    return this.#work(() => this.#write(name, chunk));
  }

  /** Rereads, verifies and syncs all files. Throws TrubaError DATADAMAGED with the location. */
  finish(): Promise<ReceivedCheckpoint> {
    return this.#work(() => this.#finish());
  }

  /** Closes and removes the received files. Does nothing after an adoption. Never throws. */
  async abandon(): Promise<void> {
    if (this.#state === "ended") return;
    this.#state = "ended";
    await this.#working?.catch(() => {});
    this.#open?.handle.closeSync();
    this.#open = undefined;
    for (const { id } of this.#arrivals) await this.#store.remove(this.#pathOf(id));
    this.#store.ended();
  }

  /** Called by the store when it takes ownership of the files. */
  adopted(): void {
    assert(
      this.#state === "received",
      "only a fully received checkpoint can be adopted, and only once",
    );
    this.#state = "ended";
    this.#store.ended();
  }

  #work<T>(step: () => Promise<T>): Promise<T> {
    assert(this.#working === undefined, "calls to a checkpoint receiver must not overlap");
    if (this.#state !== "arriving")
      return Promise.reject(new TrubaError("STOPPED", "the checkpoint transfer has ended"));
    const working = step().finally(() => {
      this.#working = undefined;
    });
    this.#working = working;
    return working;
  }

  #begin(bytes: Uint8Array): void {
    assert(this.#manifest === undefined, "the transfer has already begun");
    const { files, partition } = this.#store;
    if (bytes.length > limits.manifestMaxBytes) {
      const text = `it has ${bytes.length} bytes; the limit is ${limits.manifestMaxBytes}`;
      throw damaged("the received manifest", text);
    }
    const manifest = decodeManifest(Buffer.from(bytes), "the received manifest", partition);
    if (manifest.state === null)
      throw damaged("the received manifest", "it contains no checkpoint");
    this.#manifest = manifest;
    this.#arrivals = manifest.sortedFiles.map((sent) => ({
      sent,
      id: this.#store.nextFileId(),
      written: 0,
    }));
    files.makeDirectorySync(this.#directory);
  }

  async #write(name: string, chunk: Uint8Array): Promise<void> {
    const arrival = this.#arrivals.find(({ sent }) => sortedFileName(sent.id) === name);
    if (arrival === undefined) throw damaged(name, "the received manifest does not list this run");
    const { sent, written } = arrival;
    if (written + chunk.length > sent.bytes) {
      const text = `${written + chunk.length} bytes were received; the manifest specifies ${sent.bytes}`;
      throw damaged(name, text);
    }
    const handle = this.#handleOf(arrival);
    await handle.write(chunk, written);
    arrival.written += chunk.length;
    this.#unsynced += chunk.length;
    if (arrival.written === sent.bytes) await this.#complete(arrival, handle);
    else if (this.#unsynced >= limits.fileSyncEveryBytes) await this.#sync(handle);
  }

  #handleOf(arrival: Arrival): FileHandle {
    const open = this.#open;
    if (open?.arrival === arrival) return open.handle;
    if (open !== undefined || arrival.written > 0)
      throw damaged(
        sortedFileName(arrival.sent.id),
        "the pieces of different files were interleaved",
      );
    const handle = this.#store.files.openSync(this.#pathOf(arrival.id), "create");
    this.#open = { arrival, handle };
    return handle;
  }

  async #sync(handle: FileHandle): Promise<void> {
    this.#unsynced = 0;
    await handle.syncData();
  }

  /**
   * Rewrites the sorted file with its local id. Only the id and the header and footer checksums
   * change.
   */
  async #complete({ sent, id }: Arrival, handle: FileHandle): Promise<void> {
    const { partition } = this.#store;
    const path = this.#pathOf(id);
    const header = Buffer.alloc(fileHeaderBytes);
    await handle.read(header, 0);
    checkFileHeader(header, path, { id: sent.id, partition });
    const footer = Buffer.alloc(fileFooterBytes);
    const footerAt = sent.bytes - fileFooterBytes;
    await handle.read(footer, footerAt);
    const content = readFileFooter(footer, path, sent);
    writeFileHeader(header, { id, partition });
    writeFileFooter(footer, 0, { ...content, id });
    await handle.write(header, 0);
    await handle.write(footer, footerAt);
    await this.#sync(handle);
    handle.closeSync();
    this.#open = undefined;
  }

  async #finish(): Promise<ReceivedCheckpoint> {
    const { files, partition } = this.#store;
    const manifest = must(this.#manifest, "begin() must be called before finish()");
    const sortedFiles: SortedFile[] = [];
    for (const { sent, id, written } of this.#arrivals) {
      if (written < sent.bytes) {
        const text = `${written} bytes were received; the manifest specifies ${sent.bytes}`;
        throw damaged(sortedFileName(sent.id), text);
      }
      const file = { ...sent, id, checksum: this.#checksumOf(sent, id) };
      await checkWholeFile({ files, directory: this.#directory, partition }, file);
      sortedFiles.push(file);
    }
    await files.syncDirectory(this.#directory);
    // The receiver may have been abandoned during the awaits above.
    if (this.#state !== "arriving")
      throw new TrubaError("STOPPED", "the checkpoint transfer has ended");
    this.#state = "received";
    const checkpoint = { state: must(manifest.state), sortedFiles };
    this.#store.received(checkpoint);
    return checkpoint;
  }

  /** Reads the footer checksum of the local file. */
  #checksumOf(sent: SortedFile, id: number): number {
    const footer = Buffer.alloc(fileFooterBytes);
    const handle = this.#store.files.openSync(this.#pathOf(id), "read");
    try {
      handle.readSync(footer, sent.bytes - fileFooterBytes);
    } finally {
      handle.closeSync();
    }
    return footer.readUInt32LE(fileFooterBytes - 4);
  }

  #pathOf(id: number): string {
    return `${this.#directory}/${sortedFileName(id)}`;
  }
}
