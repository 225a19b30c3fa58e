/** A data directory beside an archive in a directory, for the tests of the archive's surfaces. */
import * as fs from "node:fs";
import { join } from "node:path";
import { silentLogger } from "../../src/base/logger.ts";
import { type EmbeddedTruba, open, type OpenOptions } from "../../src/index.ts";
import { decodePiece } from "../../src/node/archive/archive-format.ts";
import { TemporaryDirectory } from "./resources.ts";

export class ArchivePlace extends TemporaryDirectory {
  readonly data = join(this.path, "data");
  /** A link, so that it can fail and return in one step. */
  readonly url = join(this.path, "archive");
  readonly warnings: string[] = [];

  constructor() {
    super();
    fs.mkdirSync(join(this.path, "objects"));
    fs.writeFileSync(join(this.path, "obstacle"), "");
    this.setStore("up");
  }

  /** By default, no piece is sent unless a call or a stop waits for it. */
  open(options: OpenOptions = {}, name = "data"): Promise<EmbeddedTruba> {
    const warn = (_: object, text: string): void => void this.warnings.push(text);
    const archive = { url: this.url, every: "1m" } as const;
    const logger = { ...silentLogger, warn };
    return open(join(this.path, name), { archive, logger, partitions: 1, ...options });
  }

  setStore(state: "up" | "down"): void {
    fs.symlinkSync(state === "up" ? "objects" : "obstacle", `${this.url}.new`);
    fs.renameSync(`${this.url}.new`, this.url);
  }

  /** The kinds of the archive's pieces, oldest first. */
  get kinds(): string[] {
    const folder = join(this.path, "objects", "log");
    return fs
      .readdirSync(folder)
      .toSorted()
      .map((name) => decodePiece(fs.readFileSync(join(folder, name)), Number(name)).header.kind);
  }

  /** Restores a copy of the archive as it is now, and counts the tasks of the default queue. */
  async archivedTasks(): Promise<number> {
    using copy = new TemporaryDirectory();
    const url = join(copy.path, "archive");
    for (const folder of ["bases", "parts", "log"])
      fs.cpSync(join(this.url, folder), join(url, folder), { recursive: true });
    const archive = { url, restore: true, claim: true };
    await using db = await open(join(copy.path, "data"), { archive, logger: silentLogger });
    return (await db.queue("default").count()).waiting;
  }
}
