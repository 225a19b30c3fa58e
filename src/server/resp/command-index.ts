/** Looks commands up by the bytes of their name, ignoring case and allocating no string. */
import { assert } from "../../base/assert.ts";
import { type Call, isWord } from "./call.ts";
import type { Command } from "./command.ts";

export class CommandIndex {
  /** Hash of a name → the commands of that hash. */
  readonly #byHash = new Map<number, Command[]>();
  #last: Command;

  constructor(commands: readonly Command[]) {
    assert(commands.length > 0, "the command table must not be empty");
    this.#last = commands[0] as Command;
    for (const command of commands) {
      const name = Buffer.from(command.name, "latin1");
      const hash = nameHash(name, 0, name.length);
      this.#byHash.getOrInsert(hash, []).push(command);
    }
    assert(
      new Set(commands.map((command) => command.name)).size === commands.length,
      "command names must be unique",
    );
  }

  /** The command named by argument 0. Clients mostly repeat, so the last match is tried first. */
  find(call: Call): Command | undefined {
    if (isWord(call, 0, this.#last.name)) return this.#last;
    const same = this.#byHash.get(nameHash(call.buffer, call.start(0), call.end(0)));
    if (same === undefined) return undefined;
    for (const command of same) {
      if (!isWord(call, 0, command.name)) continue;
      this.#last = command;
      return command;
    }
    return undefined;
  }
}

function nameHash(source: Uint8Array, start: number, end: number): number {
  let hash = end - start;
  for (let i = start; i < end; i++)
    hash = (Math.imul(hash, 31) + ((source[i] as number) | 0x20)) | 0;
  return hash;
}
