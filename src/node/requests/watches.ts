/** Blocking reads that wait for a task or run to finish, or for events, on any partition. */
import { type Clock, nextTurn } from "../../base/time/clock.ts";
import { limits } from "../../base/limits.ts";
import { errorOf, outcomeOf } from "../../machines/outcome.ts";
import type { RunName } from "../../machines/workflows/run-errors.ts";
import { outputSubject } from "../../partition/watchers.ts";
import { slotOfName } from "../../slots/slots.ts";
import { checkedCount } from "../../protocol/checked-count.ts";
import { isAwaited } from "../../protocol/question-replies.ts";
import { canonicalRequestId } from "../../protocol/request-id-spelling.ts";
import { checkedRequest } from "../../protocol/verbs/request-check.ts";
import { type RequestOf, type ResponseOf, needsWorker } from "../../protocol/verbs/requests.ts";
import { isOpenRun } from "../../protocol/verbs/workflow-fields.ts";
import { PageFeed } from "./page-feed.ts";
import { type AnswerOf, hasNews } from "../routing/queries.ts";
import type { PartitionRoute } from "../routing/route.ts";
import type { ItemsSink, TakeSubscription } from "./work-dispatcher.ts";

type RunResult = ResponseOf<"workflow.result">;
type Answer = ResponseOf<"workflow.answer">;
type OutputPage = ResponseOf<"workflow.events">;
type Page = ResponseOf<"queue.events">;

/** A run's reader passes a read barrier at least this often. It fails on a cut-off replica. */
const barrierEveryMs = 10_000;
const sparesMaxCount = 256;

/** These reads wait for the read barrier. They reject with TrubaError or the signal's reason. */
export class Watches {
  readonly #clock: Clock;
  /** Those of the waits that have ended without an abort. A signal is slow to create and to collect. */
  readonly #spareControllers: AbortController[] = [];
  readonly #routeOf: (name: string) => PartitionRoute;

  constructor(clock: Clock, routeOf: (slot: number) => PartitionRoute) {
    this.#clock = clock;
    this.#routeOf = (name) => routeOf(slotOfName(name));
  }

  task(request: RequestOf<"queue.task">, signal?: AbortSignal): Promise<ResponseOf<"queue.task">> {
    const given = checkedRequest("queue.task", request);
    const { waitMs = 0 } = given;
    return this.#routeOf(given.queue).query("task", given, { waitMs, signal });
  }

  result(request: RequestOf<"workflow.result">, signal?: AbortSignal): Promise<RunResult> {
    const { waitMs = 0 } = checkedRequest("workflow.result", request);
    return this.#routeOf(request.id).query("result", request, { waitMs, signal });
  }

  /** Delivers one `workflow.result` response, once the run has ended and there is credit. */
  subscribeToResult(run: RunName, credit: number, sink: ItemsSink<RunResult>): TakeSubscription {
    checkedRequest("workflow.result", run);
    return this.#subscribeOnce(credit, sink, async (signal) => {
      let result: RunResult;
      do result = await this.result({ ...run, waitMs: limits.waitMaxMs }, signal);
      while (isOpenRun(result.state));
      return result;
    });
  }

  answer(request: RequestOf<"workflow.answer">, signal?: AbortSignal): Promise<Answer> {
    const { workflow, id, question, waitMs } = checkedRequest("workflow.answer", request);
    const query = { workflow, id, question: canonicalRequestId(question) };
    return this.#routeOf(id).query("answer", query, { waitMs, signal });
  }

  /** Like {@link subscribeToResult}, for a question. */
  subscribeToAnswer(
    request: RequestOf<"workflow.answer">,
    credit: number,
    sink: ItemsSink<Answer>,
  ): TakeSubscription {
    checkedRequest("workflow.answer", request);
    return this.#subscribeOnce(credit, sink, async (signal) => {
      let answer: Answer;
      do answer = await this.answer({ ...request, waitMs: limits.waitMaxMs }, signal);
      while (isAwaited(answer));
      return answer;
    });
  }

  deaths(
    given: RequestOf<"queue.deaths">,
    signal?: AbortSignal,
  ): Promise<ResponseOf<"queue.deaths">> {
    const request = checkedRequest("queue.deaths", given);
    return this.#routeOf(request.queue).query("deaths", request, {
      waitMs: request.waitMs,
      signal,
    });
  }

  /** Delivers the queue's name once, when a wait of `queue.deaths` would end. */
  subscribeToDeaths(queue: string, credit: number, sink: ItemsSink<object>): TakeSubscription {
    return this.#subscribeOnce(credit, sink, async (signal) => {
      for (;;)
        if (needsWorker(await this.deaths({ queue, waitMs: limits.waitMaxMs }, signal)))
          return { queue };
    });
  }

  output(given: RequestOf<"workflow.events">, signal?: AbortSignal): Promise<OutputPage> {
    const request = checkedRequest("workflow.events", given);
    return this.#routeOf(request.id).query("output", request, { waitMs: request.waitMs, signal });
  }

  /** Delivers one `workflow.events` response per credit, up to the one with the run's end. */
  subscribeToOutput(
    given: RequestOf<"workflow.events">,
    credit: number,
    sink: ItemsSink<OutputPage>,
  ): TakeSubscription {
    const { workflow, id, count = limits.listMaxCount } = checkedRequest("workflow.events", given);
    const route = this.#routeOf(id);
    // Readers that connect at once must not reach their barriers at once.
    const waitMs = barrierEveryMs - (slotOfName(id) % (barrierEveryMs / 2));
    return new PageFeed(given.after, credit, sink, async (feed) => {
      const { signal } = feed;
      const { local } = route;
      const request = () => ({ workflow, id, count, after: feed.after ?? 0 });
      const first = await route.query("output", request(), {
        waitMs: local ? 0 : waitMs,
        signal,
      });
      if (!feed.offer(first) || local === undefined || local !== route.local) return;
      const found = { number: 0 };
      await route.watchLocally(
        {
          subject: outputSubject,
          itemOf: () => found.number,
          read({ stack }) {
            for (;;) {
              const page = stack.workflows.reads.events(request(), found);
              // Events on disk are left to the next query, which can wait for them.
              if (stack.answers.mustWait || !feed.offer(page)) return "stopped";
              if (page.more !== true) return "waiting";
            }
          },
          isAnswer: (state) => state === "stopped",
        },
        { waitMs, signal },
      );
    });
  }

  async events(given: RequestOf<"queue.events">, signal?: AbortSignal): Promise<Page> {
    const request = checkedRequest("queue.events", given);
    const { waitMs = 0 } = request;
    // Fix the starting point first, so that a route change during the wait skips no event.
    const first = await this.#routeOf(request.queue).query("events", { request }, { signal });
    if (waitMs === 0 || hasNews(first.page)) return first.page;
    const from = { after: first.page.last, number: first.number };
    return (await this.#next(request, from, { waitMs, signal })).page;
  }

  /**
   * Delivers one `queue.events` response per credit. For a local partition, the caller must first
   * wait for the read barrier, and a bad request throws TrubaError.
   */
  subscribe(
    request: RequestOf<"queue.events">,
    credit: number,
    sink: ItemsSink<Page>,
  ): TakeSubscription {
    const { queue } = checkedRequest("queue.events", request);
    const route = this.#routeOf(queue);
    const queues = route.local?.stack.queues;
    const last = queues?.read("queue.events", { queue }).last;
    let number = queues?.numberOf(queue);
    return new PageFeed(request.after ?? last, credit, sink, async (feed) => {
      const { after, signal } = feed;
      await nextTurn(this.#clock);
      const waitMs = after === undefined ? 0 : limits.waitMaxMs;
      const next = await this.#next(request, { after, number }, { waitMs, signal });
      ({ number } = next);
      feed.offer(next.page);
    });
  }

  /** The replica that returned the earlier pages needs no barrier, but a different one may lag. */
  #next(
    asked: RequestOf<"queue.events">,
    { after, number }: { after: number | undefined; number: number | undefined },
    options: { waitMs: number; signal: AbortSignal | undefined },
  ): Promise<AnswerOf<"events">> {
    const route = this.#routeOf(asked.queue);
    const request = after === undefined ? asked : { ...asked, after };
    return route.query("events", { request, number }, { ...options, isLocal: !route.mayForward });
  }

  /** A subscription to one item, whose wait begins with the first credit. */
  #subscribeOnce<Item>(
    credit: number,
    sink: ItemsSink<Item>,
    wait: (signal: AbortSignal) => Promise<Item>,
  ): TakeSubscription {
    let closed: AbortController | undefined;
    let hasBegun = false;
    const give = (count: number): void => {
      if (checkedCount("credit", count, 0, limits.creditMaxCount) === 0 || hasBegun) return;
      hasBegun = true;
      const controller = (closed = this.#spareControllers.pop() ?? new AbortController());
      const { signal } = controller;
      wait(signal)
        .then((item) => {
          if (signal.aborted) return;
          closed = undefined;
          if (this.#spareControllers.length < sparesMaxCount)
            this.#spareControllers.push(controller);
          sink.items([item]);
        })
        .catch((error: unknown) => closed?.signal.aborted || sink.ended(errorOf(outcomeOf(error))));
    };
    give(credit);
    return {
      credit: give,
      close() {
        hasBegun = true;
        closed?.abort();
      },
    };
  }
}
