/** A copy button. It shows the outcome, as browsers allow copying only on HTTPS and localhost. */
import { useState } from "preact/hooks";

const outcomeMs = 1_500;

interface CopyProps {
  readonly text: () => string;
  /** The accessible name, for buttons whose visible text is not unique. */
  readonly label?: string;
  readonly children?: string;
}

export function CopyButton({ text, label, children = "Copy" }: CopyProps) {
  const [outcome, setOutcome] = useState<string | undefined>(undefined);
  const copy = async (): Promise<void> => {
    try {
      await navigator.clipboard.writeText(text());
      setOutcome("Copied");
    } catch {
      setOutcome("Not allowed");
    }
    setTimeout(() => setOutcome(undefined), outcomeMs);
  };
  return (
    <button type="button" aria-label={label} onClick={() => void copy()}>
      {outcome ?? children}
    </button>
  );
}
