// JupyterLab's own ToolbarButton puts ARIA attributes on an element that has no role, which screen readers ignore.

/**
 * @param {typeof import("@lumino/widgets").Widget} Widget
 * @param {{label: string, tooltip: string, onClick: () => void}} options
 */
export function createToolbarButton(Widget, { label, tooltip, onClick }) {
  const node = document.createElement("button");
  Object.assign(node, { className: "aurora-lab-toolbar-button", textContent: label, title: tooltip, onclick: onClick });
  // The notebook keeps the focus, and so its selected cell.
  node.onmousedown = (event) => event.preventDefault();
  return new Widget({ node });
}
