/** Heartbeats assert leadership and carry the newest pending read round (thesis 3.4, 6.4). */
import { must } from "../base/assert.ts";
import { type Copy, trimLimitOf } from "./copy.ts";
import { messageTypes } from "./vocabulary.ts";

export function broadcastHeartbeat(copy: Copy): void {
  const context = copy.reads.newest;
  for (const to of copy.members.ids) {
    if (to === copy.id) continue;
    const progress = must(copy.members.progress.get(to));
    // Capped at the follower's match index: it may lack committed entries.
    const commit = Math.min(progress.match, copy.log.committed);
    copy.send(messageTypes.heartbeat, to, { commit, context, trimLimit: trimLimitOf(copy) });
    progress.sentCommit = commit;
  }
}
