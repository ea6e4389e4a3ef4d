// Names, answers and mistakes are learners' own text, so nothing here takes markup.

/**
 * @template {HTMLElement} [T=HTMLElement]
 * @param {string} id
 * @param {new () => T} [_type] The element's class, for the type checker.
 */
export function byId(id, _type) {
  return /** @type {T} */ (document.getElementById(id));
}

/**
 * @param {string} tag
 * @param {string} className
 * @param {...(Node | string)} children
 */
export function element(tag, className, ...children) {
  const node = document.createElement(tag);
  node.className = className;
  node.append(...children);
  return node;
}

/**
 * Replaces only the children that differ, so that the focus and a click that has begun stay where they are.
 * @param {Element} parent
 * @param {Node[]} children
 */
export function update(parent, children) {
  for (const [index, child] of children.entries()) {
    const old = parent.childNodes[index];
    if (!old) parent.append(child);
    else if (!old.isEqualNode(child)) old.replaceWith(child);
  }
  while (parent.childNodes.length > children.length) parent.lastChild?.remove();
}

/**
 * An unchanged text stays, or a screen reader would repeat it, and a selection would be lost.
 * @param {string} id
 * @param {string} text
 */
export function setText(id, text) {
  update(byId(id), [new Text(text)]);
}

/** @param {number} count @param {number} total */
export function meter(count, total) {
  const bar = element("div", "meter");
  bar.style.setProperty("--share", `${(100 * count) / Math.max(1, total)}%`);
  return bar;
}

/**
 * Draws one bar for each minute of the on-call shift: the share of the possible income that was earned.
 * @param {number[][]} income
 */
export function incomeChart(income) {
  const [svg, path] = ["svg", "path"].map((tag) => document.createElementNS("http://www.w3.org/2000/svg", tag));
  svg.setAttribute("class", "income");
  svg.setAttribute("viewBox", `0 0 ${Math.max(1, income.length)} 1`);
  svg.setAttribute("preserveAspectRatio", "none");
  svg.style.width = `${income.length * 0.3}em`;
  const heights = income.map(([earned, expected]) => Math.min(1, earned / Math.max(1, expected)));
  path.setAttribute("d", heights.map((height, minute) => `M${minute} 1v${-height}h.8V1z`).join(""));
  svg.append(path);
  return svg;
}

/** @param {string} text */
export function withoutBackticks(text) {
  return text.replaceAll("`", "");
}
