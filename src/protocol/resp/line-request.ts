/**
 * Splits a line of the line protocol:
 *
 *     [REQUEST id ]VERB[ key[ rest of the line]]
 *
 * Any number of spaces (0x20) may precede the verb and the key. The rest starts after exactly one
 * space and is raw: it keeps spaces, quotes and binary bytes.
 */

/** `request`: the fields are set. `empty`: only spaces. `malformed`: `REQUEST` lacks id or verb. */
export type LineShape = "request" | "empty" | "malformed";

const space = 0x20;

/** The maximum verb length. A longer word is truncated, and then counts as an unknown verb. */
const verbMaxBytes = 64;

/** The parts of a line, as offsets into its buffer. A connection reuses one for all its lines. */
export class LineRequest {
  /** The verb, in upper case. */
  verb = "";
  idStart = 0;
  /** Equals `idStart` if the line has no request id. */
  idEnd = 0;
  keyStart = 0;
  /** Equals `keyStart` if there is no key. */
  keyEnd = 0;
  /** Whether a space follows the key: "SET k" has no value, but "SET k " has an empty one. */
  hasRest = false;
  restStart = 0;
  restEnd = 0;

  /** Splits the line in `line` from `start` up to `end`. The range excludes the line ending. */
  split(line: Buffer, start: number, end: number): LineShape {
    this.idStart = start;
    this.idEnd = start;
    let verbStart = skipSpaces(line, start, end);
    if (verbStart === end) return "empty";
    let verbEnd = wordEnd(line, verbStart, end);
    this.verb = verbText(line, verbStart, verbEnd);
    if (this.verb === "REQUEST") {
      this.idStart = skipSpaces(line, verbEnd, end);
      this.idEnd = wordEnd(line, this.idStart, end);
      verbStart = skipSpaces(line, this.idEnd, end);
      if (verbStart === end) return "malformed";
      verbEnd = wordEnd(line, verbStart, end);
      this.verb = verbText(line, verbStart, verbEnd);
    }
    this.keyStart = skipSpaces(line, verbEnd, end);
    this.keyEnd = wordEnd(line, this.keyStart, end);
    this.hasRest = this.keyEnd > this.keyStart && this.keyEnd < end;
    this.restStart = this.hasRest ? this.keyEnd + 1 : end;
    this.restEnd = end;
    return "request";
  }
}

function skipSpaces(line: Buffer, from: number, end: number): number {
  let at = from;
  while (at < end && line[at] === space) at++;
  return at;
}

function wordEnd(line: Buffer, from: number, end: number): number {
  let at = from;
  while (at < end && line[at] !== space) at++;
  return at;
}

function verbText(line: Buffer, start: number, end: number): string {
  return line.toString("utf8", start, Math.min(end, start + verbMaxBytes)).toUpperCase();
}
