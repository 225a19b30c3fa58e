/** Sends `workflow list`, and continues a search until its page is full. */
import { present } from "../../base/present.ts";
import { RespError, type RespReply } from "../../protocol/resp/resp-reply.ts";
import { type PageRest, fullRunPage } from "../../protocol/run-page.ts";
import type { CommandSender } from "./command-sender.ts";
import { fieldsOf, textOf } from "./reply-fields.ts";
import type { TypedRequest } from "./typed-line.ts";

export async function sendRunList(
  sender: CommandSender,
  typed: TypedRequest,
  signal: AbortSignal,
): Promise<RespReply> {
  const { filter, count } = withoutPaging(typed.words);
  let refusal: RespError | undefined;
  const ask = async (rest: PageRest) => {
    const words =
      rest.after === undefined
        ? typed.words
        : [...filter, "AFTER", rest.after, "COUNT", String(rest.count)];
    const reply = await sender.call({ ...typed, words }, signal);
    if (reply instanceof RespError) refusal = reply;
    const { runs = [], next } = Object.fromEntries(fieldsOf(reply));
    return { runs: runs as RespReply[], ...present({ next: next ? textOf(next) : undefined }) };
  };
  const runs = await fullRunPage(ask, count);
  return refusal ?? new Map([["runs", runs]]);
}

function withoutPaging(words: TypedRequest["words"]) {
  const textAt = (at: number): string => Buffer.from(words[at] ?? "").toString();
  const filter = words.slice(0, 2);
  let count: number | undefined;
  for (let at = filter.length; at < words.length;) {
    const option = textAt(at).toUpperCase();
    const end = at + (option === "NEWEST" ? 1 : 2);
    if (option === "COUNT") count = Number(textAt(at + 1));
    else if (option !== "AFTER") filter.push(...words.slice(at, end));
    at = end;
  }
  return { filter, count };
}
