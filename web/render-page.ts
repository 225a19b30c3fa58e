/** Renders a page. Every text node passes through one filter, so that no view can forget it. */
import { type VNode, options, render } from "preact";
import { withVisibleControls } from "./text.ts";

export function renderPage(page: VNode): void {
  const next = options.vnode?.bind(options);
  options.vnode = (vnode) => {
    // The props of a text node are its text. Form values and copied text stay as they are stored.
    const node: { props: unknown } = vnode;
    if (typeof node.props === "string") node.props = withVisibleControls(node.props);
    next?.(vnode);
  };
  render(page, document.body);
}
