/**
 * Buttons that change data. An action runs immediately, or after confirmation in a dialog. The
 * frame owns the dialog, so it stays open even if a refresh removes its button.
 */
import { type ComponentChildren, type VNode, createContext } from "preact";
import { useContext, useLayoutEffect, useRef, useState } from "preact/hooks";
import { NoResponseError, errorText } from "../http.ts";
import { useRole } from "../node-context.ts";
import { reloadAll } from "../polling.ts";
import type { Field, Fields, ValuesOf } from "./fields.ts";
import { Notice } from "./layout.tsx";

const messageMs = 6_000;

interface Question<F extends Fields> {
  readonly title: string;
  readonly text?: ComponentChildren;
  readonly fields?: F;
  /** The text of the confirm button. For a destructive action, it names what is affected. */
  readonly submit: string;
}

interface ActionProps<F extends Fields> {
  readonly children: string;
  /** The accessible name, for buttons whose visible text is not unique. */
  readonly label?: string;
  readonly ask?: Question<F> | undefined;
  readonly destructive?: boolean;
  readonly role?: "write" | "admin";
  /** Resolves with a sentence that reports the outcome. */
  readonly run: (values: ValuesOf<F>) => Promise<string>;
}

type Asked = ActionProps<Fields> & { readonly ask: Question<Fields> };

interface Message {
  readonly text: string;
  readonly isError?: boolean;
}

const ActionsContext = createContext<{
  open: (dialog: VNode | undefined) => void;
  report: (message: Message) => void;
}>({
  open: () => {},
  report: () => {},
});

/** Renders nothing for a token that lacks the role. */
export function Action<F extends Fields>(props: ActionProps<F>) {
  const { open, report } = useContext(ActionsContext);
  const [isRunning, setRunning] = useState(false);
  if (!useRole(props.role ?? "write")) return null;
  const click = async (): Promise<void> => {
    if (props.ask !== undefined) return open(<QuestionDialog asked={props as Asked} />);
    if (isRunning) return;
    setRunning(true);
    try {
      report({ text: await props.run({} as ValuesOf<F>) });
    } catch (error) {
      report({ text: failureText(error), isError: true });
    }
    setRunning(false);
  };
  return (
    <button
      type="button"
      class={props.destructive ? "destructive" : undefined}
      aria-label={props.label}
      aria-disabled={isRunning}
      onClick={() => void click()}
    >
      {props.children}
    </button>
  );
}

/** Like {@link Action}, for one that renders a {@link Dialog} of its own. */
export function DialogAction(props: { children: string; label?: string; dialog: VNode }) {
  const { open } = useContext(ActionsContext);
  if (!useRole("write")) return null;
  return (
    <button type="button" aria-label={props.label} onClick={() => open(props.dialog)}>
      {props.children}
    </button>
  );
}

/** Holds the open dialog, and the outcome of the last action. `page` names the current view. */
export function Actions({ page, children }: { page: string; children: ComponentChildren }) {
  const [dialog, open] = useState<VNode | undefined>(undefined);
  const [message, setMessage] = useState<Message | undefined>(undefined);
  useLayoutEffect(() => open(undefined), [page]);
  useLayoutEffect(() => {
    // An error stays until it is dismissed.
    if (message === undefined || message.isError) return undefined;
    const timer = setTimeout(() => setMessage(undefined), messageMs);
    return () => clearTimeout(timer);
  }, [message]);
  const report = (outcome: Message): void => {
    setMessage(outcome);
    reloadAll();
  };
  return (
    <ActionsContext.Provider value={{ open, report }}>
      {children}
      {dialog}
      <div class="outcome" role="status" aria-label="Outcome">
        {message && (
          <p class={message.isError ? "bad" : undefined}>
            <span>{message.text}</span>
            <button type="button" aria-label="Dismiss" onClick={() => setMessage(undefined)}>
              ×
            </button>
          </p>
        )}
      </div>
    </ActionsContext.Provider>
  );
}

function QuestionDialog({ asked: { ask, run, destructive = false } }: { asked: Asked }) {
  const fields = Object.entries(ask.fields ?? {});
  const runWith = (form: HTMLFormElement): Promise<string> => {
    const textOf = (name: string) => (form.elements.namedItem(name) as HTMLInputElement).value;
    return run(Object.fromEntries(fields.map(([name, field]) => [name, field.read(textOf(name))])));
  };
  return (
    <Dialog title={ask.title} submit={ask.submit} destructive={destructive} run={runWith}>
      {ask.text && <p>{ask.text}</p>}
      <div class="fields">
        {fields.map(([name, field]) => (
          <Input name={name} field={field} />
        ))}
      </div>
    </Dialog>
  );
}

interface DialogProps extends Pick<Question<Fields>, "title" | "submit"> {
  readonly children: ComponentChildren;
  readonly class?: string;
  readonly destructive: boolean;
  /** Whether the dialog cannot be confirmed at present. */
  readonly disabled?: boolean;
  /** Resolves with a sentence that reports the outcome. */
  readonly run: (form: HTMLFormElement) => Promise<string>;
}

export function Dialog(props: DialogProps) {
  const { run, destructive, disabled = false } = props;
  const { open, report } = useContext(ActionsContext);
  const dialog = useRef<HTMLDialogElement>(null);
  const [problem, setProblem] = useState<string | undefined>(undefined);
  const [isRunning, setRunning] = useState(false);
  useLayoutEffect(() => dialog.current?.showModal(), []);
  const submit = async (form: HTMLFormElement): Promise<void> => {
    if (isRunning || disabled) return;
    setRunning(true);
    setProblem(undefined);
    try {
      report({ text: await run(form) });
      dialog.current?.close();
    } catch (error) {
      // Keep the dialog and its input. If it was closed meanwhile, report the error on the page.
      if (dialog.current?.open) setProblem(failureText(error));
      else report({ text: failureText(error), isError: true });
    }
    setRunning(false);
  };
  return (
    <dialog
      ref={dialog}
      aria-labelledby="dialog-title"
      class={props.class}
      onClose={() => open(undefined)}
    >
      <form
        onSubmit={(event) => {
          event.preventDefault();
          void submit(event.currentTarget);
        }}
      >
        <h2 id="dialog-title">{props.title}</h2>
        {props.children}
        <div class="dialog-end">
          {problem !== undefined && <Notice>{problem}</Notice>}
          <div class="actions">
            <button type="button" onClick={() => dialog.current?.close()}>
              Close
            </button>
            <button
              type="submit"
              class={destructive ? "destructive" : undefined}
              aria-disabled={isRunning || disabled}
            >
              {props.submit}
            </button>
          </div>
        </div>
      </form>
    </dialog>
  );
}

function Input({ name, field }: { name: string; field: Field<unknown> }) {
  const { label, hint, initial = "", required = false, multiline, choices } = field;
  const id = `field-${name}`;
  const shared = { id, name, required, "aria-describedby": hint && `${id}-hint` };
  const typed = { ...shared, defaultValue: initial, spellcheck: false, autocomplete: "off" };
  return (
    <div class={multiline ? "whole" : undefined}>
      <label for={id}>{label}</label>
      {choices && (
        <select {...shared}>
          {choices.map((choice) => (
            <option selected={choice === initial}>{choice}</option>
          ))}
        </select>
      )}
      {!choices &&
        (multiline ? <textarea {...typed} rows={8} /> : <input {...typed} type="text" />)}
      {hint && <small id={`${id}-hint`}>{hint}</small>}
    </div>
  );
}

function failureText(error: unknown): string {
  if (!(error instanceof NoResponseError)) return errorText(error);
  return "The node did not respond, so this may or may not have happened. Check before you retry.";
}
