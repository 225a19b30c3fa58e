/**
 * The large values of one partition during a replay: those of the base, and then each entry whole.
 * They arrive in the order of the log, so one file and the first key of each page find them all.
 *
 *     extent   0  reference (values/reference.ts), without a checksum    16  its bytes
 */
import { must } from "../../../base/assert.ts";
import { prefixLength } from "../../../base/bisect.ts";
import { checksum } from "../../../base/checksum.ts";
import type { Environment } from "../../../base/environment.ts";
import { asError, systemError } from "../../../base/errors.ts";
import type { FileHandle } from "../../../base/files/file-system.ts";
import { limits } from "../../../base/limits.ts";
import type { Clock } from "../../../base/time/clock.ts";
import {
  type Reference,
  compareReferences,
  referenceBefore,
  referenceBytes,
  writeReference,
} from "../../../values/reference.ts";
import type { ValueSink } from "../../../values/value-source.ts";
import type { PinnedValues, ValueStorage } from "../../../values/value-storage.ts";

interface Extent {
  readonly place: Reference;
  /** The offset of its bytes in the page. */
  readonly at: number;
}

interface Page {
  readonly place: Reference;
  readonly at: number;
  readonly bytes: number;
}

const lacking = { damage: "the base of the archive lacks this value", mayPass: false };

/** The methods throw system errors. */
export class ValueSpool implements ValueStorage {
  readonly damagedCount = 0;
  readonly unreadable = { count: 0, cause: "" };
  /** The error of a {@link read}, which cannot throw. The replayed state is then invalid. */
  failure: Error | undefined;
  readonly #clock: Clock;
  readonly #path: string;
  readonly #file: FileHandle;
  readonly #pages: Page[] = [];
  readonly #open = Buffer.allocUnsafe(limits.archiveSpoolPageBytes);
  #openBytes = 0;
  #cached: { readonly page: Page; readonly bytes: Buffer; readonly extents: Extent[] } | undefined;

  constructor({ files, clock }: Environment, path: string) {
    this.#clock = clock;
    this.#path = path;
    this.#file = files.openSync(path, "create");
  }

  add({ position, offset }: Pick<Reference, "position" | "offset">, bytes: Buffer): void {
    const size = referenceBytes + bytes.length;
    if (this.#openBytes + size > this.#open.length) this.#flush();
    writeReference(this.#open, this.#openBytes, {
      position,
      offset,
      length: bytes.length,
      checksum: 0,
    });
    this.#openBytes += referenceBytes;
    if (size > this.#open.length) this.#flush(bytes);
    else this.#openBytes += bytes.copy(this.#open, this.#openBytes);
  }

  read(reference: Reference, sink: ValueSink): void {
    let bytes: Buffer | undefined;
    try {
      bytes = this.find(reference);
    } catch (error) {
      this.failure ??= asError(error);
    }
    this.#clock.soon(() => sink(bytes ?? lacking));
  }

  pin(): PinnedValues {
    return {
      read: async (references, visit) => {
        for (const reference of references) {
          const bytes = this.find(reference);
          visit(reference, bytes ?? Buffer.alloc(0), bytes === undefined ? lacking : undefined);
        }
      },
      release() {},
    };
  }

  /** Returns `undefined` if the base lacks the value. */
  find(reference: Reference): Buffer | undefined {
    if (
      this.#openBytes > 0 &&
      compareReferences(referenceBefore(this.#open, referenceBytes), reference) <= 0
    )
      this.#flush();
    const page = lastUpTo(this.#pages, reference);
    if (page === undefined) return undefined;
    if (this.#cached?.page !== page) this.#cached = { page, ...this.#load(page) };
    const { place, at } = must(lastUpTo(this.#cached.extents, reference));
    const start = reference.offset - place.offset;
    if (place.position !== reference.position || start + reference.length > place.length)
      return undefined;
    const bytes = this.#cached.bytes.subarray(at + start, at + start + reference.length);
    if (checksum(bytes) === reference.checksum) return bytes;
    throw systemError("EIO", `a value in ${this.#path} has a wrong checksum`);
  }

  close(): void {
    this.#file.closeSync();
  }

  // No value is ever deleted, so there is nothing to track.
  open(): void {}
  count(): void {}
  forget(): void {}
  frozen(): void {}
  async prepareCheckpoint(): Promise<void> {}
  checkpointed(): void {}
  tick(): void {}

  /** `rest` is the content of an extent that is larger than a page. */
  #flush(rest?: Buffer): void {
    if (this.#openBytes === 0) return;
    const last = this.#pages.at(-1);
    const at = last === undefined ? 0 : last.at + last.bytes;
    this.#file.writeSync(this.#open.subarray(0, this.#openBytes), at);
    if (rest !== undefined) this.#file.writeSync(rest, at + this.#openBytes);
    const place = referenceBefore(this.#open, referenceBytes);
    this.#pages.push({ place, at, bytes: this.#openBytes + (rest?.length ?? 0) });
    this.#openBytes = 0;
  }

  #load(page: Page): { bytes: Buffer; extents: Extent[] } {
    const bytes = Buffer.allocUnsafe(page.bytes);
    if (this.#file.readSync(bytes, page.at) < page.bytes)
      throw systemError("EIO", `${this.#path} is truncated`);
    const extents: Extent[] = [];
    for (let at = referenceBytes; at <= bytes.length;) {
      const place = referenceBefore(bytes, at);
      extents.push({ place, at });
      at += place.length + referenceBytes;
    }
    return { bytes, extents };
  }
}

function lastUpTo<T extends Extent>(sorted: readonly T[], reference: Reference): T | undefined {
  return sorted[prefixLength(sorted, ({ place }) => compareReferences(place, reference) <= 0) - 1];
}
