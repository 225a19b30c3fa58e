/** The stack of an error and of its causes. Frames outside `node_modules` stand out. */
import { CopyButton } from "./copy-button.tsx";

export function StackTrace({ stack, isOpen }: { stack: string | undefined; isOpen: boolean }) {
  if (stack === undefined) return null;
  return (
    <details class="value trace" open={isOpen}>
      <summary>Stack</summary>
      <pre role="group" aria-label="Stack" tabIndex={0}>
        {stack.split("\n").map((line) => (
          <span class={classOf(line)}>{line.trim()}</span>
        ))}
      </pre>
      <CopyButton label="Copy: Stack" text={() => stack} />
    </details>
  );
}

function classOf(line: string): string {
  if (!/^\s/.test(line)) return "bad";
  return line.includes("node_modules") ? "frame quiet" : "frame";
}
