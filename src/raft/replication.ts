/**
 * The leader's side of replication: appends and their responses, commitment, heartbeats, snapshots
 * and leadership transfer (thesis 3.5, 3.6, 3.10, 5.1, 10.2).
 */
import { must } from "../base/assert.ts";
import { type RaftReplica, abortTransfer, becomeFollower, trimLimitOf } from "./replica.ts";
import { bytesOf, dataBytesOf } from "./entry-window.ts";
import type { Progress } from "./progress.ts";
import { answerPostponedReads, confirmReads } from "./read-index.ts";
import {
  type Entry,
  type EntryFetch,
  type Message,
  type Proposal,
  type ReplicaId,
  messageTypes,
  noReplicaId,
  roles,
} from "./vocabulary.ts";

/**
 * Appends entries of the current term. Like a follower, the leader counts towards their quorum only
 * once they are durable on its own disk.
 */
export function appendOwn(replica: RaftReplica, proposals: readonly Proposal[]): void {
  const { log, term } = replica;
  let index = log.last;
  log.append(proposals.map(({ kind, data }) => ({ index: ++index, term, kind, data })));
  replica.uncommittedBytes += dataBytesOf(proposals);
  replica.sendDurable(messageTypes.appendResponse, replica.id, { index });
}

export function broadcastAppend(replica: RaftReplica): void {
  for (const id of replica.members.ids) if (id !== replica.id) sendAppend(replica, id, true);
}

/**
 * Sends a member its missing entries, as far as flow control allows. An append without entries is
 * sent only if `evenEmpty` is set. Returns whether anything was sent.
 */
export function sendAppend(replica: RaftReplica, to: ReplicaId, evenEmpty: boolean): boolean {
  const progress = replica.members.progress.get(to);
  if (progress === undefined || progress.isPaused) return false;
  const { log, options } = replica;
  const previous = progress.next - 1;
  const logTerm = log.termAt(previous);
  if (logTerm === undefined) return sendSnapshot(replica, to, progress);
  // With a full window, send only an empty append. It gets a response even if all appends in flight
  // were lost.
  const full = progress.state === "replicate" && progress.inflights.full;
  const entries = full ? [] : entriesFor(replica, progress, options.maxMessageBytes);
  if (entries.length === 0 && (!evenEmpty || (progress.fetchingFrom > 0 && !full))) return false;
  replica.send(messageTypes.append, to, {
    index: previous,
    logTerm,
    entries,
    commit: log.committed,
    trimLimit: trimLimitOf(replica),
  });
  progress.sentEntries(entries.length, dataBytesOf(entries));
  progress.sentCommit = log.committed;
  return true;
}

/** Returns a member's next entries from memory or the latest fetch, or requests a fetch of them. */
function entriesFor(replica: RaftReplica, progress: Progress, maxBytes: number): readonly Entry[] {
  const { log, fetched } = replica;
  const from = progress.next;
  if (from > log.last) return [];
  const held = log.inMemory(from, maxBytes);
  if (held !== undefined) return held;
  const first = fetched[0];
  if (first !== undefined && from >= first.index && from < first.index + fetched.length)
    return within(fetched.slice(from - first.index), maxBytes);
  if (progress.fetchingFrom === 0) {
    progress.fetchingFrom = from;
    replica.fetches.push({ from, to: log.memoryFirst, maxBytes });
  }
  return [];
}

function within(entries: readonly Entry[], maxBytes: number): readonly Entry[] {
  let bytes = 0;
  let count = 0;
  for (const entry of entries) {
    bytes += bytesOf(entry);
    if (bytes > maxBytes && count > 0) break;
    count++;
  }
  return entries.slice(0, count);
}

/**
 * Sends entries read from disk to the members waiting for them, unless they were replaced since.
 */
export function entriesArrived(
  replica: RaftReplica,
  asked: EntryFetch,
  entries: readonly Entry[],
): void {
  if (replica.role !== roles.leader) return;
  const valid = entries.every(({ index, term }) => replica.log.termAt(index) === term);
  replica.fetched = valid ? entries : [];
  for (const id of replica.members.ids) {
    const progress = must(replica.members.progress.get(id));
    // A member that waits for another fetch would repeat it, and the fetches would keep doubling.
    if (progress.fetchingFrom !== asked.from) continue;
    progress.fetchingFrom = 0;
    // If the member needs other entries than these, `sendAppend` requests another fetch.
    while (sendAppend(replica, id, false));
  }
  replica.fetched = [];
}

/** Sends a checkpoint to a member whose missing entries were trimmed. */
function sendSnapshot(replica: RaftReplica, to: ReplicaId, progress: Progress): boolean {
  if (!progress.recentActive) return false;
  const { log, checkpoint: snapshot } = replica;
  if (snapshot === undefined || snapshot.index < log.base || snapshot.index === 0) return false;
  progress.becomeSnapshot(snapshot.index);
  replica.send(messageTypes.snapshot, to, { snapshot });
  return true;
}

/**
 * Commits up to the highest index that a quorum holds durably, but only if that entry is from the
 * current term. An entry from an earlier term can still be overwritten although a majority holds
 * it, so it commits only together with a later entry (thesis 3.6.2).
 */
export function maybeCommit(replica: RaftReplica): boolean {
  const index = replica.members.committedIndex();
  if (index <= replica.log.committed || !replica.log.matches(index, replica.term)) return false;
  return replica.log.commitTo(index);
}

export function handleAppendResponse(replica: RaftReplica, message: Message): void {
  const progress = replica.members.progress.get(message.from);
  if (progress === undefined) return;
  progress.recentActive = true;
  if (message.reject) rejected(replica, progress, message);
  else accepted(replica, progress, message);
}

function rejected(replica: RaftReplica, progress: Progress, message: Message): void {
  // The follower reports the last index at which it may match. The leader's terms may rule out
  // more.
  const hint =
    message.logTerm > 0
      ? replica.log.findConflictByTerm(message.rejectHint, message.logTerm).index
      : message.rejectHint;
  if (!progress.maybeDecrTo(message.index, hint)) return;
  if (progress.state === "replicate") progress.becomeProbe();
  sendAppend(replica, message.from, true);
}

function accepted(replica: RaftReplica, progress: Progress, message: Message): void {
  // An index beyond the end of this log cannot refer to this leader's entries, so ignore it.
  if (message.index > replica.log.last) return;
  const advanced = progress.maybeUpdate(message.index);
  if (!advanced && !(progress.match === message.index && progress.state === "probe")) return;
  if (progress.state === "probe") progress.becomeReplicate();
  else if (progress.state === "snapshot") {
    if (progress.match >= replica.log.base) {
      progress.becomeProbe();
      progress.becomeReplicate();
    }
  } else progress.inflights.freeLE(message.index);
  if (maybeCommit(replica)) {
    answerPostponedReads(replica);
    for (const id of replica.members.ids) if (id !== replica.id) sendCommit(replica, id);
  } else if (message.from !== replica.id && progress.canBumpCommit(replica.log.committed))
    sendCommit(replica, message.from);
  if (message.from !== replica.id) while (sendAppend(replica, message.from, false));
  if (message.from === replica.transferee && progress.match === replica.log.last)
    replica.send(messageTypes.timeoutNow, message.from, {});
}

/** Sends a member the commit index. If a notice is lost, the next heartbeat carries the index. */
function sendCommit(replica: RaftReplica, to: ReplicaId): void {
  const { log, options } = replica;
  const progress = must(replica.members.progress.get(to));
  const hasAll = progress.state === "replicate" && progress.next > log.last;
  if (options.commitNotices !== true || !hasAll) {
    sendAppend(replica, to, true);
    return;
  }
  const commit = log.committed;
  replica.send(messageTypes.commitNotice, to, { commit, commitTerm: log.termAt(commit) ?? 0 });
  progress.sentCommit = commit;
}

export function handleHeartbeatResponse(replica: RaftReplica, message: Message): void {
  const progress = replica.members.progress.get(message.from);
  if (progress === undefined) return;
  progress.recentActive = true;
  progress.awaitsResponse = false;
  if (progress.match < replica.log.last || progress.state === "probe")
    sendAppend(replica, message.from, true);
  if (message.context > 0) confirmReads(replica, message.from, message.context);
}

/** CheckQuorum (thesis 6.2): the leader steps down if no majority has responded. */
export function checkQuorum(replica: RaftReplica): void {
  const { self } = replica;
  if (self !== undefined) self.recentActive = true;
  if (!replica.members.isQuorumActive) {
    becomeFollower(replica, replica.term, noReplicaId);
    return;
  }
  for (const id of replica.members.ids)
    if (id !== replica.id) must(replica.members.progress.get(id)).recentActive = false;
}

/** Transfers leadership to a voter as soon as that voter holds the whole log (thesis 3.10). */
export function transferTo(replica: RaftReplica, to: ReplicaId): void {
  const progress = replica.members.progress.get(to);
  if (progress === undefined || progress.isLearner || replica.transferee === to) return;
  abortTransfer(replica);
  if (to === replica.id) return;
  replica.electionElapsed = 0;
  replica.transferee = to;
  if (progress.match === replica.log.last) replica.send(messageTypes.timeoutNow, to, {});
  else sendAppend(replica, to, true);
}
