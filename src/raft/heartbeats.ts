/** Heartbeats assert leadership and carry the newest pending read round (thesis 3.4, 6.4). */
import { must } from "../base/assert.ts";
import { type RaftReplica, trimLimitOf } from "./replica.ts";
import { messageTypes } from "./vocabulary.ts";

export function broadcastHeartbeat(replica: RaftReplica): void {
  const context = replica.reads.newest;
  for (const to of replica.members.ids) {
    if (to === replica.id) continue;
    const progress = must(replica.members.progress.get(to));
    // Never send a commit index above the follower's match index. Beyond it, the follower's entries
    // may be missing or differ from the leader's, and must not be committed.
    const commit = Math.min(progress.match, replica.log.committed);
    replica.send(messageTypes.heartbeat, to, { commit, context, trimLimit: trimLimitOf(replica) });
    progress.sentCommit = commit;
  }
}
