/** Fields that lead to an address, so that every search has a URL. */
import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";

/** Filters while the user types. The browser's history gets no entry for each key. */
export function Filter(props: { label: string; value: string; hrefOf: (text: string) => string }) {
  const { label, value, hrefOf } = props;
  const field = useRef<HTMLInputElement>(null);
  useLayoutEffect(() => {
    // The address follows the keys a moment later, and must not undo newer ones.
    const input = field.current;
    if (input && document.activeElement !== input) input.value = value;
  }, [value]);
  return (
    <input
      ref={field}
      type="search"
      aria-label={label}
      placeholder={label}
      onInput={({ currentTarget }) => location.replace(hrefOf(currentTarget.value))}
    />
  );
}

interface FindProps {
  readonly label: string;
  readonly hrefOf: (text: string) => string;
  /** Further controls, before the field. */
  readonly children?: ComponentChildren;
}

/** Opens the thing with the typed id. */
export function Find({ label, hrefOf, children }: FindProps) {
  const field = useRef<HTMLInputElement>(null);
  const submit = (event: Event): void => {
    event.preventDefault();
    location.assign(hrefOf(field.current?.value.trim() ?? ""));
  };
  return (
    <form class="row find" onSubmit={submit}>
      {children}
      <input ref={field} type="search" aria-label={label} placeholder={label} required />
      <button>Find</button>
    </form>
  );
}
