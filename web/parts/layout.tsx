/** Titles, cards, tabs and messages. */
import type { ComponentChildren } from "preact";
import { useContext, useLayoutEffect } from "preact/hooks";
import { NoResponseError, errorText, isNotFound } from "../http.ts";
import { NodeContext } from "../node-context.ts";
import type { Polled } from "../polling.ts";
import { countText, withVisibleControls } from "../text.ts";

export type Tone = "good" | "mild" | "bad" | "active";

interface TitleProps {
  readonly children: string;
  /** Links to the views above this one, as text and address. */
  readonly parents?: readonly (readonly [string, string])[];
  readonly badges?: ComponentChildren;
  readonly actions?: ComponentChildren;
}

/** The heading of a view. It also sets the title of the browser tab. */
export function Title({ children, parents = [], badges, actions }: TitleProps) {
  const cluster = useContext(NodeContext)?.status.cluster ?? "Truba";
  useLayoutEffect(() => {
    document.title = withVisibleControls(`${children} · ${cluster}`);
  }, [children, cluster]);
  return (
    <div class="title">
      {parents.length > 0 && (
        <nav aria-label="Breadcrumbs">
          {parents.map(([text, to]) => (
            <a href={to}>{text}</a>
          ))}
        </nav>
      )}
      <h1>{children}</h1>
      {badges}
      <div class="actions">{actions}</div>
    </div>
  );
}

interface CardProps {
  readonly title?: string;
  readonly note?: ComponentChildren;
  readonly children: ComponentChildren;
}

export function Card({ title, note, children }: CardProps) {
  return (
    <section class="card" aria-label={title}>
      {title !== undefined && (
        <h2>
          {title} <span class="quiet">{note}</span>
        </h2>
      )}
      {children}
    </section>
  );
}

export function Badge(props: { tone?: Tone | undefined; children: ComponentChildren }) {
  return <span class={`badge ${props.tone ?? ""}`}>{props.children}</span>;
}

export function Notice({ mild, children }: { mild?: boolean; children: ComponentChildren }) {
  return (
    <p class={mild ? "notice mild" : "notice"} role={mild ? undefined : "alert"}>
      {children}
    </p>
  );
}

/** The placeholder for an empty list. Its text should say how to add items. */
export function Empty({ children }: { children: ComponentChildren }) {
  return <p class="empty">{children}</p>;
}

/** The placeholder for an item that does not exist. */
export function Missing({ children }: { children: ComponentChildren }) {
  return (
    <Card>
      <Empty>{children}</Empty>
    </Card>
  );
}

/** A long value needs two columns, or the whole row. */
export type Fact = readonly [name: string, value: ComponentChildren, width?: "double" | "whole"];

/** Names and values. Those whose value is undefined are left out. */
export function Facts({ facts }: { facts: readonly Fact[] }) {
  return (
    <dl class="facts">
      {facts
        .filter(([, value]) => value !== undefined)
        .map(([name, value, width]) => (
          <div key={name} class={width}>
            <dt>{name}</dt>
            <dd>{value}</dd>
          </div>
        ))}
    </dl>
  );
}

interface Tab {
  readonly title: string;
  readonly href: string;
  readonly isCurrent: boolean;
  readonly count?: number | undefined;
}

/** Tabs are links, so that each has an address. */
export function Tabs({ label, tabs }: { label: string; tabs: readonly Tab[] }) {
  return (
    <nav class="tabs" aria-label={label}>
      {tabs.map(({ title, href, isCurrent, count }) => (
        <a href={href} aria-current={isCurrent ? "page" : undefined}>
          {title} {count !== undefined && <span class="count">{countText(count)}</span>}
        </a>
      ))}
    </nav>
  );
}

interface LoadedProps<Value> {
  readonly polled: Polled<Value>;
  readonly children: (value: Value) => ComponentChildren;
  /** Shown if the node responds with 404. */
  readonly missing?: ComponentChildren;
}

/** Renders data once it has loaded. After an error, the last data stays visible below the error. */
export function Loaded<Value>({ polled: { value, error }, children, missing }: LoadedProps<Value>) {
  if (missing && isNotFound(error)) return <>{missing}</>;
  // The frame reports a lost connection, once for all parts of the page.
  const isReported = error instanceof NoResponseError && value !== undefined;
  return (
    <>
      {error !== undefined && !isReported && (
        <Notice>{errorText(error)} — the console keeps trying.</Notice>
      )}
      {value !== undefined && children(value)}
      {value === undefined && error === undefined && <p class="empty loading">Loading…</p>}
    </>
  );
}
