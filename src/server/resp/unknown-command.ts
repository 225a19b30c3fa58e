/** Redis commands that Truba lacks. Error messages and docs/guides/from-redis.md use this table. */
import { type ErrorOutcome, errorOutcome } from "../../machines/outcome.ts";
import { unknownCommandText } from "../../protocol/matched-texts.ts";
import { type Call, isWord, quoted } from "./call.ts";

/** Space-separated command names, and what to use instead. */
export const substitutes: readonly (readonly [names: string, advice: string])[] = [
  ["LPUSH RPUSH LPUSHX RPUSHX XADD", "use QUEUE.PUSH; QUEUE.CREATE creates the queue"],
  [
    "LPOP RPOP BLPOP BRPOP LMPOP BLMPOP LMOVE BLMOVE RPOPLPUSH BRPOPLPUSH XREAD XREADGROUP",
    "use QUEUE.POP with WAIT, then QUEUE.ACK",
  ],
  [
    "XACK XDEL XCLAIM XAUTOCLAIM XGROUP LREM",
    "use QUEUE.ACK or QUEUE.NACK; a task is redelivered automatically when its lease expires",
  ],
  ["LLEN XLEN XPENDING XINFO ZCARD ZCOUNT", "use QUEUE.COUNT or QUEUE.STATS"],
  ["LRANGE LINDEX LPOS XRANGE XREVRANGE", "use QUEUE.PEEK"],
  ["LTRIM XTRIM", "use QUEUE.PURGE, or give the queue a MAXSIZE"],
  [
    "ZADD ZPOPMIN ZPOPMAX BZPOPMIN BZPOPMAX ZRANGE ZREVRANGE ZRANGEBYSCORE ZREM ZSCORE ZINCRBY",
    "there are no sorted sets; QUEUE.PUSH takes PRIORITY and DELAY",
  ],
  [
    "SUBSCRIBE PSUBSCRIBE SSUBSCRIBE UNSUBSCRIBE PUNSUBSCRIBE PUBLISH SPUBLISH PUBSUB",
    "use QUEUE.SUBSCRIBE for one receiver of each message, DOC.WATCH for all receivers",
  ],
  [
    "EVAL EVALSHA EVAL_RO EVALSHA_RO SCRIPT FUNCTION",
    "there are no scripts; use WATCH and MULTI, or DELEX key IFEQ token to release a lock",
  ],
  [
    "INCRBYFLOAT APPEND SETRANGE SETBIT BITFIELD",
    "use RECORD.GET, then SET with IFVERSION, and retry if it returns nil",
  ],
  [
    "HSET HSETNX HMSET HGET HMGET HGETALL HDEL HEXISTS HINCRBY HKEYS HVALS HLEN HSCAN",
    "there are no hashes; keep JSON in a record, or a record for each field",
  ],
  [
    "SADD SREM SISMEMBER SMEMBERS SCARD SPOP SSCAN",
    "there are no sets; keep a record for each member, and use EXISTS and SCAN",
  ],
  ["JSON.SET JSON.GET JSON.DEL JSON.MERGE", "use DOC.PUT, DOC.GET and DOC.PATCH"],
  ["MSETNX", "use SET with NX inside MULTI: if one key exists, nothing is set"],
  ["RENAME RENAMENX COPY", "use WATCH and GET, then SET and DEL inside MULTI"],
  ["DUMP RESTORE MIGRATE", "copy records with SCAN, GET, PTTL and SET"],
  [
    "REPLICAOF SLAVEOF SENTINEL FAILOVER SYNC PSYNC",
    "start nodes with truba serve --join; they fail over automatically",
  ],
  [
    "WAITAOF BGREWRITEAOF",
    "acknowledged writes are already on disk, and the log is trimmed automatically",
  ],
  ["SHUTDOWN", "send SIGTERM to the process"],
];

export function unknownCommand(call: Call): ErrorOutcome {
  const row = substitutes.find(([names]) => names.split(" ").some((name) => isWord(call, 0, name)));
  const advice = row === undefined ? "" : `; ${row[1]}`;
  return errorOutcome("ERR", unknownCommandText(quoted(call, 0)) + advice);
}
