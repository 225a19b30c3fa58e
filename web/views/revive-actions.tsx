/** Buttons that revive several dead tasks: all, those that match a text, or the selected ones. */
import { errorText, hasCode } from "../http.ts";
import { Action } from "../parts/action.tsx";
import { counted } from "../text.ts";
import { call } from "../verbs.ts";

const skipRule = "A task stays dead if a live or newer task has its key.";
const refusalsShownCount = 3;

const revivedText = (count: number): string => `Revived ${counted(count, "task")}.`;

export function ReviveAll({ queue, count }: { queue: string; count: number }) {
  const tasks = counted(count, "task");
  return (
    <Action
      ask={{
        title: "Revive all dead tasks?",
        text: `Workers will get ${tasks} of ${queue} again. ${skipRule}`,
        submit: `Revive ${tasks}`,
      }}
      run={async () => revivedText((await call("queue.revive", { queue })).count)}
    >
      Revive all
    </Action>
  );
}

export function ReviveMatching({ queue, match }: { queue: string; match: string }) {
  return (
    <Action
      ask={{
        title: "Revive all dead tasks that match?",
        text: `Workers will again get every dead task of ${queue} that contains “${match}”, including those on other pages. ${skipRule}`,
        submit: "Revive them",
      }}
      run={async () => revivedText((await call("queue.revive", { queue, match })).count)}
    >
      Revive all that match
    </Action>
  );
}

interface SelectedProps {
  readonly queue: string;
  readonly tasks: readonly number[];
  /** Called for each task that is not dead any more. */
  readonly deselect: (task: number) => void;
}

export function ReviveSelected(props: SelectedProps) {
  return <Action run={() => reviveEach(props)}>Revive selected</Action>;
}

/** Throws if the node refuses a task, so that the report stays on the page. */
async function reviveEach({ queue, tasks, deselect }: SelectedProps): Promise<string> {
  if (tasks.length === 0) return "No task is selected.";
  const refusals: string[] = [];
  let revivedCount = 0;
  // Of several tasks with one key, the newest should get it.
  for (const task of tasks.toSorted((a, b) => b - a)) {
    try {
      const { count } = await call("queue.revive", { queue, task });
      if (count === 0) refusals.push(`Task ${task} is no longer dead.`);
      revivedCount += count;
      deselect(task);
    } catch (error) {
      if (hasCode(error, "EXISTS"))
        refusals.push(`Task ${task} stays dead, because another task has its key.`);
      else
        throw new Error(
          `${revivedText(revivedCount)} Stopped at task ${task}: ${errorText(error)}`,
          { cause: error },
        );
    }
  }
  if (refusals.length === 0) return revivedText(revivedCount);
  const moreCount = refusals.splice(refusalsShownCount).length;
  if (moreCount > 0) refusals.push(`Skipped ${counted(moreCount, "more task")}.`);
  throw new Error([revivedText(revivedCount), ...refusals].join(" "));
}
