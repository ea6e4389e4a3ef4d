// Keeps a learner on a lesson's core: folds the optional sections, runs each check after its answer, and lets Shift-Enter
// pass over what needs no key press. It all follows from the cells' headings and marks, and nothing is saved in the file.

// The second form is in the copies of earlier releases. See lesson_source.py.
const OPTIONAL_HEADING = /^(\d+ · )?(Optional\b|If you have time)/;
const ONLY_PREDICTION = /^(#.*\n)*choice\s*=\s*(["']).?\2\s+lab\.predict\([^()]*\)\s*$/;
const ONLY_CHECK = /^lab\.check\([^()]*\)\s*$/;

export const markOf = (cell) => cell.model.getMetadata("aurora_lab") ?? {};
export const sourceOf = (cell) => cell.model.sharedModel.getSource();
export const isMarkdown = (cell) => cell.model.type === "markdown";
export const isCheck = (cell) => markOf(cell).role === "check";
// A click or the answer stands for such a cell's code, unless the learner has added some.
const hidesCode = (cell) =>
  cell.model.type === "code" &&
  Boolean({ prediction: ONLY_PREDICTION, check: ONLY_CHECK }[markOf(cell).role]?.test(sourceOf(cell)));

const headingsOf = (cell) =>
  isMarkdown(cell) ? [...sourceOf(cell).replace(/^```[^]*?^```/gm, "").matchAll(/^## +(.*)/gm)].map(([, text]) => text) : [];

export class LessonFlow {
  #notebook;
  #createToggle;
  #open = new Set();
  #hidden = new WeakSet();
  #batch = new Set();

  // `createToggle(action)` returns a button.
  constructor(notebook, createToggle) {
    this.#notebook = notebook;
    this.#createToggle = createToggle;
    for (const { cell, sections } of this.#outline()) {
      if (cell.model.executionCount) this.#open.add(sections[0].id); // The learner has begun it.
    }
  }

  // Returns each cell with the section that it starts in, followed by those that its headings begin.
  #outline() {
    let section = { id: "", isOptional: false };
    return this.#notebook.widgets.map((cell) => {
      const sections = [section];
      for (const heading of headingsOf(cell)) {
        section = { id: `${cell.model.id} ${heading}`, isOptional: OPTIONAL_HEADING.test(heading) };
        sections.push(section);
      }
      return { cell, sections };
    });
  }

  #isFolded = (section) => section.isOptional && !this.#open.has(section.id);

  #foldedCells() {
    const isHidden = ({ sections }) => sections.length === 1 && this.#isFolded(sections[0]);
    return new Set(this.#outline().filter(isHidden).map(({ cell }) => cell));
  }

  update() {
    const outline = this.#outline();
    // A search, a link or a new cell has led there.
    const active = outline[this.#notebook.activeCellIndex];
    if (active?.sections.length === 1) this.#open.add(active.sections[0].id);
    const folded = this.#foldedCells();
    for (const { cell, sections } of outline) {
      // JupyterLab hides cells, too, below a heading that the learner has collapsed.
      if (folded.has(cell)) {
        this.#hidden.add(cell);
        cell.hide();
      } else if (this.#hidden.delete(cell)) {
        cell.show();
      }
      cell.node.toggleAttribute("data-aurora-lab-hides-code", hidesCode(cell));
      cell.node.toggleAttribute("data-aurora-lab-optional", sections.at(-1).isOptional);
      if (sections.length > 1) this.#foldProse(cell, sections);
    }
  }

  // A heading may be in the middle of its cell.
  #foldProse(cell, sections) {
    let index = 0;
    for (const element of [...(cell.node.querySelector(".jp-MarkdownOutput")?.children ?? [])]) {
      if (element.tagName === "H2" && index + 1 < sections.length) {
        if (sections[++index].isOptional) this.#showToggle(element, sections[index]);
      } else {
        element.classList.toggle("aurora-lab-folded", this.#isFolded(sections[index]));
      }
    }
  }

  #showToggle(heading, section) {
    let button = heading.querySelector(".aurora-lab-fold");
    if (!button) {
      button = this.#createToggle(() => {
        if (!this.#open.delete(section.id)) this.#open.add(section.id);
        this.update();
      });
      button.classList.add("aurora-lab-fold");
      heading.append(button);
    }
    // The label comes from the style sheet, so that it isn't part of the heading's text.
    const isOpen = !this.#isFolded(section);
    Object.assign(button, { ariaExpanded: String(isOpen), ariaLabel: `${isOpen ? "Hide" : "Show"} this section` });
  }

  // `scrollToCell` would also select the cell, and start to edit it.
  #scrollTo(cell, alignment) {
    this.#notebook.scrollToItem(this.#notebook.widgets.indexOf(cell), alignment).catch(console.warn);
  }

  // Moves the selection from the cell at `index` down to the first one that a learner reads or runs.
  advanceFrom(index) {
    const { widgets } = this.#notebook;
    const folded = this.#foldedCells();
    const isOnlyTitle = ({ cell, sections }) =>
      sections.length > 1 &&
      sections.slice(1).every(this.#isFolded) &&
      (sourceOf(cell).startsWith("## ") || this.#isFolded(sections[0]));
    const next = this.#outline()
      .slice(index)
      .find((item) => !folded.has(item.cell) && !hidesCode(item.cell) && !isOnlyTitle(item));
    const cell = next?.cell ?? widgets.findLast((other) => !folded.has(other));
    if (cell === this.#notebook.activeCell) return;
    this.#notebook.mode = "command";
    this.#notebook.deselectAll();
    this.#notebook.activeCellIndex = widgets.indexOf(cell);
    cell.node.focus({ preventScroll: true });
    this.#scrollTo(cell, "smart");
  }

  // Takes the place of JupyterLab's `runCell`, for every way to run a cell. So Run All leaves folded sections out, too.
  async run(options, runCell) {
    const { cell } = options;
    if (this.#foldedCells().has(cell)) return true;
    // JupyterLab starts all cells of one command before any of them awaits.
    this.#batch.add(cell);
    const result = runCell(options);
    await Promise.resolve();
    const check = this.#checkAfter(cell);
    const isCheckQueued = this.#batch.has(check);
    this.#batch.delete(cell);
    // Run All has scrolled to the end by the time a cell asks whether to undo.
    result.catch((error) => error?.errorName === "CellNotRunError" && this.#scrollTo(cell, "end"));
    if (check && !isCheckQueued) this.#runCheck(cell, check, result, () => runCell({ ...options, cell: check }));
    return result;
  }

  // Some exercises have a given cell between the answer and the check. The check then follows that one.
  #checkAfter(cell) {
    const { widgets } = this.#notebook;
    const hasCode = (other) => other.model.type === "code" && sourceOf(other).trim();
    if (cell.model.type !== "code" || isCheck(cell)) return undefined;
    const next = widgets.slice(widgets.indexOf(cell) + 1).find(hasCode);
    return next && isCheck(next) && hidesCode(next) ? next : undefined;
  }

  async #runCheck(cell, check, result, run) {
    // It is queued at once, or the next cells that the learner runs could get ahead of it.
    const queued = run().catch(() => {});
    const error = await result.then(() => undefined, (reason) => reason);
    await queued;
    // The kernel drops its queue after an error. A cell that only asked whether to undo has nothing to check yet.
    const isDropped = error?.errorName && error.errorName !== "CellNotRunError" && !check.model?.executionCount;
    if (isDropped && !check.isDisposed && cell.model?.executionState !== "running") await run().catch(console.warn);
    if (check.isDisposed || this.#notebook.mode !== "command") return;
    // Show the card, unless the learner has gone on.
    const { widgets, activeCellIndex } = this.#notebook;
    const passed = widgets.slice(widgets.indexOf(check) + 1, activeCellIndex);
    if (activeCellIndex >= widgets.indexOf(cell) && passed.every((other) => other.isHidden)) {
      requestAnimationFrame(() => this.#scrollTo(check, "auto"));
    }
  }
}
