/**
 * Keeps `owner.json`, by which version 0.6.0 and older see an owner whose locks they do not share.
 * Failed writes are ignored, as they are in those versions.
 */
import * as fs from "node:fs";
import { privateModes } from "../files/file-system.ts";
import { ownerJsonPath, readOlderOwner } from "./owner-files.ts";
import { attempt, type Owner, ownerLine } from "./owner.ts";

export class OwnerJson {
  readonly #directory: string;
  readonly #own: Owner;
  #beats = 0;

  constructor(directory: string, own: Owner) {
    this.#directory = directory;
    this.#own = own;
  }

  /** An older owner that has overwritten the record. */
  get rival(): Owner | undefined {
    return readOlderOwner(this.#directory)?.owner;
  }

  /** Writes in place, so that a reader never finds the file empty. */
  beat(): void {
    attempt(() => {
      const flags = fs.constants.O_WRONLY | fs.constants.O_CREAT;
      const descriptor = fs.openSync(ownerJsonPath(this.#directory), flags, privateModes.file);
      attempt(() => fs.writeSync(descriptor, ownerLine(this.#own, this.#beats++), 0));
      fs.closeSync(descriptor);
    });
  }
}

/** The file itself stays, because macOS locks it. */
export function clearOwnerJson(directory: string): void {
  attempt(() => fs.truncateSync(ownerJsonPath(directory)));
}
