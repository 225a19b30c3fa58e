/** What the steps of a run emit, as it arrives. Discarded attempts disappear. */
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { isOpenRun } from "../../src/protocol/verbs/workflow-fields.ts";
import { isNotFound, needsToken } from "../http.ts";
import { type Output, noOutput, withEvents } from "../output-blocks.ts";
import { Badge, Empty } from "../parts/layout.tsx";
import { type Answer, call } from "../verbs.ts";

/** Below the idle timeout of common proxies. */
const waitMs = 25_000;
/** The pause between two requests, and after an error. */
const restMs = 50;
const retryMs = 2_000;

export function RunOutput({ run }: { run: Answer<"workflow.get"> }) {
  const { blocks, isPartial } = useOutput(run);
  return (
    <div class="output">
      {isPartial && <p class="quiet">Earlier output is no longer kept, or is too long to show.</p>}
      {blocks.length === 0 && !isPartial && <Empty>There is no output at the moment.</Empty>}
      {blocks.map(({ first, step, attempt, text, isCommitted }) => (
        <div class="value" key={first}>
          <p>
            <b>{step}</b> {attempt > 1 && <small>attempt {attempt}</small>}{" "}
            {!isCommitted && <Badge tone="mild">in progress</Badge>}
          </p>
          <pre role="group" aria-label={`Output of ${step}`} tabIndex={0}>
            {text}
          </pre>
        </div>
      ))}
    </div>
  );
}

/** A waiting request takes one of a browser's six connections, so a hidden tab sends none. */
function useOutput({ workflow, id, state, lastEvent }: Answer<"workflow.get">): Output {
  const [output, setOutput] = useState(noOutput);
  const after = useRef(0);
  useLayoutEffect(() => {
    let reading = new AbortController();
    const read = async (signal: AbortSignal): Promise<void> => {
      const again = (ms: number) => setTimeout(() => void read(signal), ms);
      if (signal.aborted) return;
      try {
        const page = await call(
          "workflow.events",
          { workflow, id, after: after.current, waitMs },
          signal,
        );
        if (signal.aborted) return;
        after.current = page.last;
        setOutput((before) => withEvents(before, page));
        if (page.ended === undefined || isOpenRun(state))
          again(page.ended === undefined ? restMs : retryMs);
      } catch (error) {
        // The page's own poll reports the error.
        if (!needsToken(error) && !isNotFound(error)) again(retryMs);
      }
    };
    const restart = (): void => {
      reading.abort();
      reading = new AbortController();
      if (!document.hidden) void read(reading.signal);
    };
    restart();
    addEventListener("visibilitychange", restart);
    return () => {
      reading.abort();
      removeEventListener("visibilitychange", restart);
    };
  }, [isOpenRun(state) || lastEvent]);
  return output;
}
