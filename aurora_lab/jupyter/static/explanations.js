// Opens an exercise's explanation when its card passes. The cell is a fold: see formats/explanations.py.

/** @typedef {import("@jupyterlab/cells").Cell} Cell */

/**
 * Whether each fold was last seen below a pass. A fold follows only a change, so that the learner's click lasts.
 * @type {WeakMap<HTMLDetailsElement, boolean>}
 */
const passes = new WeakMap();

/** @param {Cell} check */
function hasPassingCard(check) {
  const model = /** @type {import("@jupyterlab/cells").ICodeCellModel} */ (check.model);
  const outputs = Array.from({ length: model.outputs.length }, (_, index) => model.outputs.get(index));
  return outputs.some(({ metadata }) => metadata.aurora_lab_passed === true);
}

/**
 * @param {Cell} cell
 * @param {(exercise: string) => Cell | undefined} findCheck
 */
export function updateExplanation(cell, findCheck) {
  const exercise = cell.model.getMetadata("aurora_lab_explains");
  const fold = exercise && cell.node.querySelector(".jp-MarkdownOutput > details");
  if (!(fold instanceof HTMLDetailsElement)) return;
  if (!passes.has(fold)) decorate(fold);
  const check = findCheck(exercise);
  const hasPassed = check !== undefined && hasPassingCard(check);
  if (hasPassed && !passes.get(fold)) fold.open = true;
  passes.set(fold, hasPassed);
  fold.classList.toggle("aurora-lab-passed", hasPassed);
}

/** @param {HTMLDetailsElement} fold */
function decorate(fold) {
  fold.classList.add("aurora-lab-explanation");
  const summary = fold.querySelector("summary");
  if (!summary) return;
  if (!fold.open) summary.textContent = "The explanation appears when you pass. Show it now";
  fold.addEventListener("toggle", () => {
    summary.textContent = fold.open ? "Explanation" : "Show the explanation";
  });
  // Otherwise, Enter and a double click would edit the cell.
  summary.dataset.lmSuppressShortcuts = "true";
  summary.addEventListener("dblclick", (event) => event.stopPropagation());
}
