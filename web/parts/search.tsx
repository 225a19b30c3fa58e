/** Search fields that navigate to an address, so that every search has a URL. */
import { useLayoutEffect, useRef } from "preact/hooks";
import { reloadAll } from "../polling.ts";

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

/** Navigates to the typed id or search. `value` is the search that is being shown. */
export function Find(props: {
  label: string;
  value?: string | undefined;
  hrefOf: (text: string) => string;
}) {
  const { label, value = "", hrefOf } = props;
  const field = useRef<HTMLInputElement>(null);
  useLayoutEffect(() => {
    if (field.current) field.current.value = value;
  }, [value]);
  const submit = (event: Event): void => {
    event.preventDefault();
    const to = hrefOf(field.current?.value.trim() ?? "");
    if (to === location.hash) reloadAll();
    else location.assign(to);
  };
  return (
    <form class="row find" onSubmit={submit}>
      <input
        ref={field}
        type="search"
        aria-label={label}
        placeholder={label}
        required={value === ""}
      />
      <button>Find</button>
    </form>
  );
}
