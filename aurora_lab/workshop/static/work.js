// Reads an answer and its card from a learner's notebook, which may have any content.

import { element } from "./dom.js";

/**
 * @typedef {string | string[] | undefined} Lines
 * @typedef {{ename?: string, evalue?: string, text?: Lines, data?: Record<string, Lines>}} Output
 * @typedef {{role?: string, exercise?: string}} Mark
 * @typedef {{cell_type: string, source: Lines, outputs?: Output[], metadata: {aurora_lab?: Mark}}} Cell
 */

const MAX_LENGTH = 20_000;
const KEPT_TAGS = new Set(["div", "code", "pre"]);
/** The border of a card has one of these colors. See `Status` in cards.py. */
const TONES = new Map([
  ["rgb(43, 147, 72)", "passed"],
  ["rgb(212, 81, 58)", "failed"],
]);

/** @param {Lines} lines */
function join(lines) {
  return [lines ?? ""].flat().join("").slice(0, MAX_LENGTH);
}

/**
 * Keeps the text, the paragraphs and the code spans, and no attribute.
 * @param {Node} node
 * @returns {(Node | string)[]}
 */
function copyText(node) {
  if (!(node instanceof Element)) return node instanceof Text ? [node.data] : [];
  const children = [...node.childNodes].flatMap(copyText);
  return KEPT_TAGS.has(node.localName) ? [element(node.localName, "", ...children)] : children;
}

/** @param {Output} output */
function renderOutput({ ename, evalue, text, data }) {
  // A parsed document runs no script, and loads nothing.
  const card = new DOMParser().parseFromString(join(data?.["text/html"]), "text/html").body.firstElementChild;
  if (card instanceof HTMLElement && card.style.borderLeftColor) {
    return element("div", TONES.get(card.style.borderLeftColor) ?? "", ...[...card.childNodes].flatMap(copyText));
  }
  return element("pre", "", join(ename ? `${ename}: ${evalue}` : (data?.["text/plain"] ?? text)));
}

/**
 * Returns an exercise's answer, with any cells that the learner added below it, and their errors and the check's card.
 * @param {Cell[]} cells
 * @param {string} exercise
 */
export function findWork(cells, exercise) {
  const [answer, check] = ["answer", "check"].map((role) =>
    cells.findIndex(({ metadata }) => metadata.aurora_lab?.role === role && metadata.aurora_lab.exercise === exercise),
  );
  if (answer < 0) return { answer: "Their notebook has no answer cell for this exercise.", cards: [] };
  const own = cells
    .slice(answer, Math.max(answer + 1, check))
    .filter((cell) => cell.cell_type === "code" && cell.metadata.aurora_lab?.role !== "given");
  const errors = own.flatMap(({ outputs }) => outputs ?? []).filter(({ ename }) => ename);
  const outputs = [...errors, ...(cells[check]?.outputs ?? [])].slice(0, 20);
  return {
    answer: own.map(({ source }) => join(source)).join("\n\n"),
    cards: outputs.length ? outputs.map(renderOutput) : [element("p", "idle", "Their notebook has no card yet.")],
  };
}
