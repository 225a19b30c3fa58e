/** Fields that lead to an address, so that every search has a URL. */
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

/** Opens the thing with the typed id. */
export function Find({ label, hrefOf }: { label: string; hrefOf: (text: string) => string }) {
  const field = useRef<HTMLInputElement>(null);
  const submit = (event: Event): void => {
    event.preventDefault();
    location.assign(hrefOf(field.current?.value.trim() ?? ""));
  };
  return (
    <form class="row find" onSubmit={submit}>
      <input ref={field} type="search" aria-label={label} placeholder={label} required />
      <button>Find</button>
    </form>
  );
}
