/**
 * The final checks of documents. All nodes have one history and one document, equal to a fresh fold
 * of that history. It has each acknowledged write once and unchanged, and no phantom write.
 */
import { must } from "../../../src/base/assert.ts";
import { limits } from "../../../src/base/limits.ts";
import { canonicalText } from "../../../src/patch/canonical.ts";
import type { Json } from "../../../src/base/json.ts";
import { decodePatch } from "../../../src/patch/patch.ts";
import { Tree } from "../../../src/patch/tree.ts";
import type { PlacedTransaction } from "../../../src/documents/vocabulary.ts";
import { SimulationError } from "../../node-state.ts";
import type { DocumentAtEnd } from "./document-end.ts";
import { placeText } from "./document-watch.ts";
import type { DocumentWrite } from "../workloads/document-write.ts";
import { textOf } from "../workloads/document-workload.ts";

export interface DocumentStory {
  readonly name: string;
  readonly ends: readonly DocumentAtEnd[];
  /** The writes to this document. */
  readonly writes: readonly DocumentWrite[];
  /** Patches of the plain peer, by Id from 1. */
  readonly plain: readonly string[];
  /** Names of live nodes that were evicted. Their writes above the cut return under new names. */
  readonly evicted: ReadonlySet<string>;
  /** No unknown member appeared after a verdict was reported final. */
  readonly finalsHold: boolean;
  /** Whether the data on the given disk of the host was lost. */
  readonly isLost: (host: number, disk: string) => boolean;
}

/** Throws SimulationError. */
export function checkDocument(story: DocumentStory): void {
  const { name, ends } = story;
  const [first] = ends;
  if (first === undefined) {
    checkWrites(story, []);
    return;
  }
  const { history, text, host } = first;
  for (const other of ends) compare(name, first, other);
  checkOrder(name, history);
  checkFold(name, history, text, host);
  checkWrites(story, history);
}

/** I1: the same transactions, in the same order, with the same verdicts. */
function compare(name: string, one: DocumentAtEnd, other: DocumentAtEnd): void {
  const count = Math.max(one.history.length, other.history.length);
  for (let at = 0; at < count; at++) {
    const [a, b] = [one.history[at], other.history[at]];
    const [here, there] = [a, b].map((place) => (place === undefined ? "none" : placeText(place)));
    if (here !== there)
      throw new SimulationError(
        `I1: in ${name} there is ${here} on h${one.host} and ${there} on h${other.host}`,
      );
  }
}

/**
 * I2: each source's Ids count from 1 without gaps, its stamps increase, and positions follow the
 * total order.
 */
function checkOrder(name: string, history: readonly PlacedTransaction[]): void {
  const counts = new Map<string, number>();
  let before: PlacedTransaction | undefined;
  for (const [at, transaction] of history.entries()) {
    const { source, id, position, final } = transaction;
    const expected = (counts.get(source) ?? 0) + 1;
    counts.set(source, expected);
    if (id !== expected)
      throw new SimulationError(
        `I2: ${source}:${id} appears in ${name} where Id ${expected} was expected`,
      );
    if (position !== at + 1 || !final)
      throw new SimulationError(`${source}:${id} is at position ${position} in ${name}, not final`);
    if (before !== undefined && !isBefore(before, transaction))
      throw new SimulationError(
        `I3: ${placeText(before)} precedes ${placeText(transaction)} in ${name}`,
      );
    before = transaction;
  }
}

function isBefore(a: PlacedTransaction, b: PlacedTransaction): boolean {
  if (a.stamp === null || b.stamp === null)
    return b.stamp === null && (a.stamp !== null || a.source < b.source || a.id < b.id);
  const by =
    a.stamp.ms - b.stamp.ms ||
    a.stamp.counter - b.stamp.counter ||
    (a.source < b.source ? -1 : a.source > b.source ? 1 : a.id - b.id);
  return by < 0;
}

/** The document equals a fold of its history, without any undo. */
function checkFold(
  name: string,
  history: readonly PlacedTransaction[],
  text: string,
  host: number,
): void {
  const tree = new Tree({});
  const options = { upsert: name === "default", maxWeight: limits.documentMaxBytes };
  for (const transaction of history) {
    if (transaction.kind === "record") continue;
    const failure = tree.apply(decodePatch(transaction.operations), undefined, options);
    if ((failure === undefined) !== (transaction.verdict.kind === "ok"))
      throw new SimulationError(
        `P6: ${placeText(transaction)} in ${name} on h${host}; replay gives: ${failure?.text ?? "ok"}`,
      );
  }
  const expected = canonicalText(tree.value);
  if (text !== expected)
    throw new SimulationError(`P6: ${name} is ${text} on h${host}; its history gives ${expected}`);
}

function checkWrites(story: DocumentStory, history: readonly PlacedTransaction[]): void {
  const { name, writes } = story;
  const byName = new Map(history.map((place) => [`${place.source}:${place.id}`, place]));
  const byWord = wordsOf(history);
  const owners = new Map<string, DocumentWrite>();
  const words = new Map(writes.map((write) => [write.word, write]));
  for (const write of writes) {
    const places = byWord.get(write.word) ?? [];
    if (places.length > 1 && story.evicted.size === 0)
      throw new SimulationError(
        `P3: ${textOf(write)} is there ${places.length} times: ${places.map(placeText).join(" and ")}`,
      );
    if (write.fate === "failed" && places.length > 0)
      throw new SimulationError(
        `${textOf(write)}, but it is present: ${placeText(must(places[0]))}`,
      );
    if (write.fate !== "acknowledged" || write.source === undefined) continue;
    const key = `${write.source}:${write.id}`;
    const owner = owners.get(key);
    if (owner !== undefined)
      throw new SimulationError(
        `I7: two writes share one Id: ${textOf(owner)} and ${textOf(write)}`,
      );
    owners.set(key, write);
    checkAcknowledged(story, write, byName.get(key), places);
  }
  for (const [word, places] of byWord)
    if (!words.has(word)) throw new SimulationError(`nobody wrote ${placeText(must(places[0]))}`);
  for (const [at, payload] of story.plain.entries()) {
    const place = name === "default" ? byName.get(`plain:${at + 1}`) : undefined;
    const expected = canonicalText(JSON.parse(payload) as Json);
    if (name === "default" && canonicalText(place?.operations ?? null) !== expected)
      throw new SimulationError(
        `plain:${at + 1} is ${expected}; there is ${place === undefined ? "nothing" : placeText(place)}`,
      );
  }
}

/** P1: each acknowledged write is present, exactly as it was reported. */
function checkAcknowledged(
  { evicted, finalsHold, isLost, name }: DocumentStory,
  write: DocumentWrite,
  place: PlacedTransaction | undefined,
  places: readonly PlacedTransaction[],
): void {
  const { source, host, disk, operations, finalVerdict } = write;
  const isEvicted = source !== undefined && evicted.has(source);
  const isHere = place !== undefined && (operations === "put" || places.includes(place));
  if (!isHere) {
    if (isLost(host, disk) && place === undefined) return;
    if (isEvicted && (places.length > 0 || operations === "put")) return;
    throw new SimulationError(
      `P1: acknowledged and not there: ${textOf(write)}; under its Id ${place === undefined ? `there is nothing in ${name}` : `there is ${placeText(place)}`}`,
    );
  }
  if (operations !== "put" && canonicalText(place.operations) !== canonicalText(operations))
    throw new SimulationError(`P1: ${textOf(write)} has become ${placeText(place)}`);
  if (finalVerdict === undefined || !finalsHold) return;
  if (JSON.stringify(finalVerdict) !== JSON.stringify(place.verdict))
    throw new SimulationError(
      `I6: ${textOf(write)} was told ${JSON.stringify(finalVerdict)} as final; it is ${placeText(place)}`,
    );
}

/** Maps each write's unique marker word to the transactions that contain it. */
function wordsOf(history: readonly PlacedTransaction[]): Map<string, PlacedTransaction[]> {
  const found = new Map<string, PlacedTransaction[]>();
  for (const place of history) {
    if (place.kind === "record") continue;
    const words = new Set(JSON.stringify(place.operations).match(/(?<=")w-\d+(?=")/g));
    for (const word of words) {
      found.getOrInsert(word, []).push(place);
    }
  }
  return found;
}
