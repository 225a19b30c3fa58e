/** Search fields that navigate to an address, so that every search has a URL. */
import { useLayoutEffect, useRef } from "preact/hooks";

/** Filters as the user types, without adding a browser history entry for each keystroke. */
export function Filter(props: { label: string; value: string; hrefOf: (text: string) => string }) {
  const { label, value, hrefOf } = props;
  const field = useRef<HTMLInputElement>(null);
  useLayoutEffect(() => {
    // The address lags behind typing, so it must not overwrite a focused field.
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

/** Navigates to the item with the typed id. */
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
