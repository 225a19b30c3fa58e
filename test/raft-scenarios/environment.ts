/**
 * A scenario's replicas, messages and pending storage work. They advance only through commands, in
 * the order that the format defines.
 *
 * The core always stores asynchronously. A replica with `async` shows this as an append thread and
 * an apply thread. Other replicas do all that work when the Ready is handled.
 */
import { assert } from "../../src/base/assert.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import { decodeChange } from "../../src/raft/membership-change.ts";
import { Raft, type RaftOptions } from "../../src/raft/raft.ts";
import {
  entryKinds,
  messageTypes,
  noReplicaId,
  roles,
  type Configuration,
  type Entry,
  type Index,
  type Message,
  type MessageType,
  type Ready,
  type ReplicaId,
  type SnapshotMeta,
} from "../../src/raft/vocabulary.ts";
import {
  describeAppendWork,
  describeApplyWork,
  describeEntry,
  describeLetter,
  describeReady,
  letterType,
  type AppendWork,
  type ApplyWork,
  type Letter,
} from "./describe.ts";
import { ScenarioStorage } from "./storage.ts";
import { ScenarioError, Transcript } from "./transcript.ts";

/** More rounds than any scenario needs, so that a livelock fails instead of hanging. */
const roundsMaxCount = 10_000;

export type CoreOptions = Omit<RaftOptions, "id" | "random" | "start" | "applyUnstable">;

export interface ReplicaOptions {
  readonly core: CoreOptions;
  /** Whether storage work waits for an explicit command. */
  readonly async: boolean;
  /** The replica's initial snapshot. Index 0 means that it starts empty. */
  readonly bootstrap: SnapshotMeta;
}

/** A replica of the group with its disk. */
export interface RaftReplica {
  readonly id: ReplicaId;
  readonly raft: Raft;
  readonly storage: ScenarioStorage;
  readonly options: ReplicaOptions;
  readonly appendWork: AppendWork[];
  readonly applyWork: ApplyWork[];
}

/** A replica whose pending messages are to be delivered or dropped. */
export interface Recipient {
  readonly id: ReplicaId;
  readonly drop: boolean;
}

export class Environment {
  readonly transcript = new Transcript();
  readonly #replicas: RaftReplica[] = [];
  #letters: Letter[] = [];
  /** The first entry applied at each index. All replicas must apply the same (thesis 3.2). */
  readonly #agreed = new Map<Index, { readonly text: string; readonly by: ReplicaId }>();

  get replicas(): readonly RaftReplica[] {
    return this.#replicas;
  }

  replica(id: ReplicaId): RaftReplica {
    const found = this.#replicas[id - 1];
    if (found === undefined) throw new ScenarioError(`replica ${id} does not exist`);
    return found;
  }

  /** Replicas are numbered from 1 in the order in which they are added. */
  addReplica(options: ReplicaOptions): void {
    const id = this.#replicas.length + 1;
    this.#replicas.push(startReplica(id, options, new ScenarioStorage(options.bootstrap)));
  }

  /** Restarts from disk. Pending writes, applies and messages to itself are lost. */
  restart(id: ReplicaId): void {
    const { options, storage } = this.replica(id);
    this.#letters = this.#letters.filter((letter) => addressee(letter) !== id || !isLocal(letter));
    this.#replicas[id - 1] = startReplica(id, options, storage);
  }

  /** Queues a message for delivery. */
  post(message: Message): void {
    this.#letters.push({ kind: "peer", message });
  }

  /** Runs until idle, in the format's order: Ready, deliveries, append threads, apply threads. */
  stabilize(ids: readonly ReplicaId[]): void {
    const { transcript } = this;
    const replicas = ids.length === 0 ? [...this.#replicas] : ids.map((id) => this.replica(id));
    for (let round = 0; round < roundsMaxCount; round++) {
      let quiet = true;
      for (const { id, raft } of replicas) {
        if (!raft.hasReady()) continue;
        quiet = false;
        transcript.section(`> ${id} handling Ready`, () => this.processReady(id));
      }
      for (const { id } of replicas) {
        if (!this.#letters.some((letter) => addressee(letter) === id)) continue;
        quiet = false;
        transcript.section(`> ${id} receiving messages`, () => this.deliver([{ id, drop: false }]));
      }
      for (const { id, appendWork } of replicas) {
        if (appendWork.length === 0) continue;
        quiet = false;
        transcript.section(`> ${id} processing append thread`, () => {
          while (appendWork.length > 0) this.processAppendThread(id);
        });
      }
      for (const { id, applyWork } of replicas) {
        if (applyWork.length === 0) continue;
        quiet = false;
        transcript.section(`> ${id} processing apply thread`, () => {
          while (applyWork.length > 0) this.processApplyThread(id);
        });
      }
      if (quiet) return;
    }
    throw new Error(`the replicas did not stabilize within ${roundsMaxCount} rounds`);
  }

  /** Delivers each recipient's messages in order, or only those of `type`. Returns their count. */
  deliver(recipients: readonly Recipient[], type?: string): number {
    let handled = 0;
    for (const { id, drop } of recipients) {
      const taken = (letter: Letter): boolean =>
        addressee(letter) === id &&
        !(drop && isLocal(letter)) &&
        (type === undefined || letterType(letter) === type);
      const letters = this.#letters.filter(taken);
      this.#letters = this.#letters.filter((letter) => !taken(letter));
      for (const letter of letters) {
        this.transcript.write(`${drop ? "dropped: " : ""}${describeLetter(letter)}\n`);
        if (!drop) this.#deliverOne(letter);
      }
      handled += letters.length;
    }
    return handled;
  }

  processReady(id: ReplicaId): void {
    const replica = this.replica(id);
    const ready = replica.raft.ready();
    if (replica.options.async) this.#startStorageWork(replica, ready);
    else this.#storeSynchronously(replica, ready);
    for (const fetch of ready.fetches) {
      const { from, to, maxBytes } = fetch;
      replica.raft.entriesFetched(fetch, replica.storage.read(from, to, maxBytes));
    }
  }

  processAppendThread(id: ReplicaId): void {
    const replica = this.replica(id);
    const work = replica.appendWork.shift();
    if (work === undefined) {
      this.transcript.write("no append work to perform\n");
      return;
    }
    this.transcript.write(`Processing:\n${describeAppendWork(work, [])}\n`);
    write(replica.storage, work);
    const responses = work.responses.map((response) => `${describeLetter(response)}\n`);
    this.transcript.write(`Responses:\n${responses.join("")}`);
    this.#letters.push(...work.responses);
  }

  processApplyThread(id: ReplicaId): void {
    const replica = this.replica(id);
    const work = replica.applyWork.shift();
    if (work === undefined) {
      this.transcript.write("no apply work to perform\n");
      return;
    }
    this.transcript.write(`Processing:\n${describeApplyWork(work, [])}\n`);
    this.#apply(replica, work.entries);
    const response = appliedLetter(work);
    this.transcript.write(`Responses:\n${describeLetter(response)}\n`);
    this.#letters.push(response);
  }

  /** Stores and applies the Ready synchronously, before the replica handles anything else. */
  #storeSynchronously(replica: RaftReplica, ready: Ready): void {
    const { id, raft, storage } = replica;
    const own = ready.afterAppend.filter(({ to }) => to === id);
    const others = ready.afterAppend.filter(({ to }) => to !== id);
    const letters = [...ready.messages, ...others].map(peerLetter);
    this.transcript.write(
      describeReady(
        ready,
        letters.map((letter) => describeLetter(letter)),
      ),
    );
    write(storage, ready);
    this.#apply(replica, ready.committed);
    this.#letters.push(...letters);
    for (const message of own) raft.step(message);
    if (ready.ack !== undefined) raft.appendDone(ready.ack);
    this.#applied(replica, ready.committed);
  }

  #startStorageWork(replica: RaftReplica, ready: Ready): void {
    const { id } = replica;
    const { hard, entries, snapshot, afterAppend, ack, committed } = ready;
    const letters = ready.messages.map(peerLetter);
    const lines = letters.map((letter) => describeLetter(letter));
    if (
      entries.length > 0 ||
      hard !== undefined ||
      snapshot !== undefined ||
      afterAppend.length > 0
    ) {
      const responses: Letter[] = afterAppend.map(peerLetter);
      if (ack !== undefined) responses.push({ kind: "appended", to: id, ack, snapshot });
      const work: AppendWork = { by: id, hard, entries, snapshot, responses };
      replica.appendWork.push(work);
      lines.push(describeAppendWork(work, responses));
    }
    if (committed.length > 0) {
      const work: ApplyWork = { by: id, entries: committed };
      replica.applyWork.push(work);
      lines.push(describeApplyWork(work, [appliedLetter(work)]));
    }
    this.transcript.write(describeReady(ready, lines));
    this.#letters.push(...letters);
  }

  #apply({ id, raft, storage }: RaftReplica, entries: readonly Entry[]): void {
    for (const entry of entries) {
      // A snapshot that was installed while the entry was queued already covers it.
      if (entry.index <= storage.snapshot.index) continue;
      this.#agree(id, entry);
      if (entry.kind === entryKinds.configuration) {
        const configuration = raft.applyChange(entry.index, decodeChange(entry.data));
        storage.apply(entry, { configuration, configurationIndex: raft.configurationIndex });
      } else storage.apply(entry);
      raft.snapshotAvailable(storage.snapshot);
    }
  }

  #agree(by: ReplicaId, entry: Entry): void {
    const text = describeEntry(entry);
    const first = this.#agreed.get(entry.index);
    if (first === undefined) this.#agreed.set(entry.index, { text, by });
    else
      assert(first.text === text, `${by} applies ${text} where ${first.by} applied ${first.text}`);
  }

  #applied({ raft }: RaftReplica, entries: readonly Entry[]): void {
    const last = entries.at(-1);
    if (last === undefined) return;
    raft.applyDone(last.index);
  }

  #deliverOne(letter: Letter): void {
    const replica = this.replica(addressee(letter));
    switch (letter.kind) {
      case "peer": {
        const problem = step(replica.raft, letter.message);
        if (problem !== undefined) this.transcript.write(`${problem}\n`);
        return;
      }
      case "appended":
        replica.raft.appendDone(letter.ack);
        return;
      case "applied":
        this.#applied(replica, letter.entries);
        return;
    }
  }
}

function startReplica(
  id: ReplicaId,
  options: ReplicaOptions,
  storage: ScenarioStorage,
): RaftReplica {
  const { core, async } = options;
  const { start, snapshot } = storage;
  const random = new SeededRandom(id);
  const raft = new Raft({ ...core, id, random, applyUnstable: !async, start });
  if (snapshot.index > 0) raft.snapshotAvailable(snapshot);
  return { id, raft, storage, options, appendWork: [], applyWork: [] };
}

/** The published core's error for a dropped proposal. */
export const proposalDropped = "raft proposal dropped";

const peerResponses: ReadonlySet<MessageType> = new Set([
  messageTypes.appendResponse,
  messageTypes.voteResponse,
  messageTypes.preVoteResponse,
  messageTypes.heartbeatResponse,
  messageTypes.readIndexResponse,
]);

/**
 * Delivers a message, and returns the error that the published core would report. Truba's core
 * ignores such messages silently.
 */
function step(raft: Raft, message: Message): string | undefined {
  const isUnknownPeer = !isMember(raft.configuration, message.from);
  const { leader, lastIndex } = raft;
  raft.step(message);
  if (peerResponses.has(message.type) && isUnknownPeer)
    return "raft: cannot step as peer not found";
  if (message.type !== messageTypes.propose) return undefined;
  const taken = raft.role === roles.leader ? raft.lastIndex > lastIndex : leader !== noReplicaId;
  return taken ? undefined : proposalDropped;
}

function isMember({ voters, outgoing, learners }: Configuration, id: ReplicaId): boolean {
  return voters.includes(id) || outgoing.includes(id) || learners.includes(id);
}

function write(
  storage: ScenarioStorage,
  { hard, snapshot, entries }: Pick<Ready, "hard" | "snapshot" | "entries">,
): void {
  if (hard !== undefined) storage.hard = hard;
  if (snapshot !== undefined) storage.install(snapshot);
  storage.append(entries);
}

function addressee(letter: Letter): ReplicaId {
  return letter.kind === "peer" ? letter.message.to : letter.to;
}

/** Whether the message is from a replica to itself. Such messages are never dropped. */
function isLocal(letter: Letter): boolean {
  return letter.kind !== "peer" || letter.message.from === letter.message.to;
}

function peerLetter(message: Message): Letter {
  return { kind: "peer", message };
}

function appliedLetter({ by, entries }: ApplyWork): Letter {
  return { kind: "applied", to: by, entries };
}
