/**
 * Formats messages, entries, Ready and storage work as the scenarios print them. All formatting is
 * in this file, so any other change to a transcript is a change in behaviour.
 */
import { unreachable } from "../../src/base/assert.ts";
import {
  changeKinds,
  decodeChange,
  type ChangeKind,
  type MemberChange,
} from "../../src/raft/membership-change.ts";
import {
  entryKinds,
  messageTypes,
  noReplicaId,
  roles,
  type AppendAck,
  type Configuration,
  type Entry,
  type HardState,
  type Message,
  type MessageType,
  type Ready,
  type ReplicaId,
  type RaftRole,
  type SnapshotMeta,
  type SoftState,
} from "../../src/raft/vocabulary.ts";

/** A message between replicas, or a storage thread's completion notice to its own replica. */
export type Letter =
  | { readonly kind: "peer"; readonly message: Message }
  | {
      readonly kind: "appended";
      readonly to: ReplicaId;
      readonly ack: AppendAck;
      readonly snapshot: SnapshotMeta | undefined;
    }
  | { readonly kind: "applied"; readonly to: ReplicaId; readonly entries: readonly Entry[] };

/** The writes for a replica's append thread, and the messages to send once they are durable. */
export interface AppendWork {
  readonly by: ReplicaId;
  readonly hard: HardState | undefined;
  readonly entries: readonly Entry[];
  readonly snapshot: SnapshotMeta | undefined;
  readonly responses: readonly Letter[];
}

/** The entries for a replica's apply thread. */
export interface ApplyWork {
  readonly by: ReplicaId;
  readonly entries: readonly Entry[];
}

const typeNames: Readonly<Record<MessageType, string>> = {
  [messageTypes.propose]: "MsgProp",
  [messageTypes.append]: "MsgApp",
  [messageTypes.appendResponse]: "MsgAppResp",
  [messageTypes.vote]: "MsgVote",
  [messageTypes.voteResponse]: "MsgVoteResp",
  [messageTypes.preVote]: "MsgPreVote",
  [messageTypes.preVoteResponse]: "MsgPreVoteResp",
  [messageTypes.snapshot]: "MsgSnap",
  [messageTypes.heartbeat]: "MsgHeartbeat",
  [messageTypes.heartbeatResponse]: "MsgHeartbeatResp",
  [messageTypes.timeoutNow]: "MsgTimeoutNow",
  [messageTypes.transferLeader]: "MsgTransferLeader",
  [messageTypes.readIndex]: "MsgReadIndex",
  [messageTypes.readIndexResponse]: "MsgReadIndexResp",
  [messageTypes.commitNotice]: "MsgCommitNotice",
};

const appended = "MsgStorageAppendResp";
const applied = "MsgStorageApplyResp";

/** All names that `deliver-msgs type=` accepts, including types that this core never sends. */
export const letterTypes: ReadonlySet<string> = new Set([
  ...Object.values(typeNames),
  appended,
  applied,
  "MsgHup",
  "MsgBeat",
  "MsgUnreachable",
  "MsgSnapStatus",
  "MsgCheckQuorum",
  "MsgStorageAppend",
  "MsgStorageApply",
  "MsgForgetLeader",
]);

/** `MsgApp`, `MsgStorageAppendResp`, … */
export function letterType(letter: Letter): string {
  switch (letter.kind) {
    case "peer":
      return typeNames[letter.message.type];
    case "appended":
      return appended;
    case "applied":
      return applied;
    default:
      return unreachable(letter);
  }
}

export function describeLetter(letter: Letter, indent = ""): string {
  const type = letterType(letter);
  switch (letter.kind) {
    case "peer": {
      const { message } = letter;
      const line = { ...message, type, from: idText(message.from), to: idText(message.to) };
      // The published format prints the position in the snapshot, and 0/0 for the message itself.
      if (message.type !== messageTypes.snapshot) return describeLine(line, indent);
      return describeLine({ ...line, index: 0, logTerm: 0 }, indent);
    }
    case "appended": {
      const { term, index, logTerm } = letter.ack;
      const { snapshot } = letter;
      const to = idText(letter.to);
      return describeLine(
        { type, from: "AppendThread", to, term, index, logTerm, snapshot },
        indent,
      );
    }
    case "applied": {
      const { entries } = letter;
      return describeLine({ type, from: "ApplyThread", to: idText(letter.to), entries }, indent);
    }
    default:
      return unreachable(letter);
  }
}

/** A Ready prints the work with its `responses`; the append thread passes an empty list. */
export function describeAppendWork(work: AppendWork, responses: readonly Letter[]): string {
  const { by, hard, entries, snapshot } = work;
  return describeLine({
    from: idText(by),
    to: "AppendThread",
    type: "MsgStorageAppend",
    term: hard?.term ?? 0,
    commit: hard?.commit ?? 0,
    vote: hard?.vote ?? noReplicaId,
    entries,
    snapshot,
    responses,
  });
}

/** A Ready prints the work with its `responses`; the apply thread passes an empty list. */
export function describeApplyWork(work: ApplyWork, responses: readonly Letter[]): string {
  const { by, entries } = work;
  const from = idText(by);
  return describeLine({ from, to: "ApplyThread", type: "MsgStorageApply", entries, responses });
}

/** The parts of a message line. Absent fields count as 0 or empty. */
interface Line {
  readonly from: string;
  readonly to: string;
  readonly type: string;
  readonly term?: number;
  readonly logTerm?: number;
  readonly index?: number;
  readonly reject?: boolean;
  readonly rejectHint?: number;
  readonly commit?: number;
  readonly vote?: ReplicaId;
  readonly entries?: readonly Entry[];
  readonly snapshot?: SnapshotMeta | undefined;
  readonly responses?: readonly Letter[];
}

function describeLine(line: Line, indent = ""): string {
  const { from, to, type, term = 0, logTerm = 0, index = 0 } = line;
  let text = `${indent}${from}->${to} ${type} Term:${term} Log:${logTerm}/${index}`;
  if (line.reject === true) text += ` Rejected (Hint: ${line.rejectHint ?? 0})`;
  if (line.commit !== undefined && line.commit > 0) text += ` Commit:${line.commit}`;
  if (line.vote !== undefined && line.vote !== noReplicaId) text += ` Vote:${line.vote}`;
  const entries = (line.entries ?? []).map(describeEntry);
  if (entries.length === 1) text += ` Entries:[${entries.join("")}]`;
  if (entries.length > 1) {
    text += ` Entries:[${entries.map((entry) => `\n${indent}  ${entry}`).join("")}\n${indent}]`;
  }
  if (line.snapshot !== undefined && line.snapshot.index > 0) {
    text += `\n${indent}  Snapshot: ${describeSnapshot(line.snapshot)}`;
  }
  const responses = line.responses ?? [];
  if (responses.length > 0) {
    const lines = responses.map((response) => `\n${describeLetter(response, `${indent}  `)}`);
    text += ` Responses:[${lines.join("")}\n${indent}]`;
  }
  return text;
}

/** A Ready and its formatted messages. Every line ends with a newline. */
export function describeReady(ready: Ready, messages: readonly string[]): string {
  const lines: string[] = [];
  if (ready.soft !== undefined) lines.push(describeSoftState(ready.soft));
  if (ready.hard !== undefined) lines.push(`HardState ${describeHardState(ready.hard)}`);
  if (ready.reads.length > 0) {
    const reads = ready.reads.map(({ token, index }) => `token=${token} index=${index}`);
    lines.push(`ReadStates ${reads.join(", ")}`);
  }
  if (ready.entries.length > 0) lines.push("Entries:", ...ready.entries.map(describeEntry));
  if (ready.snapshot !== undefined) lines.push(`Snapshot ${describeSnapshot(ready.snapshot)}`);
  if (ready.committed.length > 0) {
    lines.push("CommittedEntries:", ...ready.committed.map(describeEntry));
  }
  // Fetches are specific to Truba: the published core reads its log directly.
  for (const { from, to } of ready.fetches) lines.push(`Fetch entries ${from} to ${to - 1}`);
  if (messages.length > 0) lines.push("Messages:", ...messages);
  if (lines.length === 0) return "<empty Ready>\n";
  return `Ready MustSync=${ready.mustSync}:\n${lines.join("\n")}\n`;
}

/** `1/4 EntryConfChangeV2 v2 v3`, `1/5 EntryNormal "foo"` */
export function describeEntry(entry: Entry): string {
  const place = `${entry.term}/${entry.index}`;
  if (entry.kind === entryKinds.normal) return `${place} EntryNormal ${quoted(entry.data)}`;
  const { form, changes } = decodeChange(entry.data);
  const words = [place, form === 1 ? "EntryConfChange" : "EntryConfChangeV2"];
  return [...words, ...changes.map(describeChange)].join(" ");
}

const roleNames: Readonly<Record<RaftRole, string>> = {
  [roles.follower]: "StateFollower",
  [roles.candidate]: "StateCandidate",
  [roles.leader]: "StateLeader",
  [roles.preCandidate]: "StatePreCandidate",
};

export function describeRole(role: RaftRole): string {
  return roleNames[role];
}

function describeSoftState({ leader, role }: SoftState): string {
  return `Lead:${leader} State:${describeRole(role)}`;
}

function describeHardState({ term, vote, commit }: HardState): string {
  return `Term:${term}${vote === noReplicaId ? "" : ` Vote:${vote}`} Commit:${commit}`;
}

function describeSnapshot({ index, term, configuration }: SnapshotMeta): string {
  return `Index:${index} Term:${term} ConfState:${describeConfiguration(configuration)}`;
}

function describeConfiguration(configuration: Configuration): string {
  const { voters, outgoing, learners, learnersNext, autoLeave } = configuration;
  const parts = [
    `Voters:[${voters.join(" ")}]`,
    `VotersOutgoing:[${outgoing.join(" ")}]`,
    `Learners:[${learners.join(" ")}]`,
    `LearnersNext:[${learnersNext.join(" ")}]`,
    `AutoLeave:${autoLeave}`,
  ];
  return parts.join(" ");
}

/** The letter for each kind of membership change. */
export const changeLetters: ReadonlyMap<string, ChangeKind> = new Map([
  ["v", changeKinds.addVoter],
  ["l", changeKinds.addLearner],
  ["r", changeKinds.remove],
  ["u", changeKinds.touch],
]);

function describeChange({ kind, replica }: MemberChange): string {
  for (const [letter, letterKind] of changeLetters) {
    if (letterKind === kind) return `${letter}${replica}`;
  }
  return `${kind}?${replica}`;
}

function idText(id: ReplicaId): string {
  return id.toString(16);
}

/** Quotes the data, and escapes unprintable characters byte by byte. */
function quoted(data: Buffer): string {
  const decoded = data.toString("utf8");
  if (!Buffer.from(decoded).equals(data)) return quotedBytes(data);
  let text = "";
  for (const character of decoded) {
    if (character === '"' || character === "\\") text += `\\${character}`;
    else if (character === " " || /[^\p{C}\p{Z}]/u.test(character)) text += character;
    else text += escapedBytes(Buffer.from(character));
  }
  return `"${text}"`;
}

/** Quotes data that is not valid UTF-8. */
function quotedBytes(data: Buffer): string {
  const text = data.toString("latin1").replaceAll(/[\\"]/g, "\\$&");
  return `"${text.replaceAll(/[^ -~]/g, (character) => escapedBytes(Buffer.from(character, "latin1")))}"`;
}

function escapedBytes(bytes: Buffer): string {
  return [...bytes].map((byte) => `\\x${byte.toString(16).padStart(2, "0")}`).join("");
}
