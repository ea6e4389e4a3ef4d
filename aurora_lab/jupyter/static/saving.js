// Keeps a lesson's tab and its file in step. A tab without edits follows the file, and one with edits asks before it
// combines them with the file's. answer_backups.py keeps what a save removes.

/** @typedef {import("@jupyterlab/notebook").NotebookPanel} NotebookPanel */
/** @typedef {{id?: string, source: string | string[]}} StoredCell */

// "undone" if the lab has taken a cell's last run back, or "edited" if its card is about other code than it has now.
export const STATE_KEY = "aurora_lab_state";
const POLL_MILLISECONDS = 3000;
/** Afterwards, a notice is still in the status bar's list. */
const NOTICE_MILLISECONDS = 30_000;
const BACKUP_FOLDER = "backups";

/** @param {StoredCell} cell */
const textOf = ({ source }) => [source].flat().join("");
/** @param {StoredCell[]} cells */
const listSources = (cells) => JSON.stringify(cells.map((cell) => [cell.id, textOf(cell)]));

// JupyterLab knows this name, and shows no error for it.
const cancelSave = () =>
  Promise.reject(Object.assign(new Error("The notebook wasn't saved."), { name: "ModalCancelError" }));

/**
 * Returns the path of the new backup.
 * @param {import("@jupyterlab/services").Contents.IManager} contents
 * @param {string} path
 * @param {string} label
 * @param {unknown} content
 */
export async function backUp(contents, path, label, content) {
  const copy = `${BACKUP_FOLDER}/${path.replace(/^.*\/|\.ipynb$/g, "")}.${label}-${Date.now()}.ipynb`;
  await contents.save(BACKUP_FOLDER, { type: "directory" });
  await contents.save(copy, { type: "notebook", format: "json", content });
  return copy;
}

/** @param {(name: string) => Promise<any>} library */
export async function loadSaving(library) {
  const { Dialog, Notification, showDialog } = await library("@jupyterlab/apputils");
  const { ServerConnection } = await library("@jupyterlab/services");
  const { URLExt } = await library("@jupyterlab/coreutils");

  class LessonFile {
    #services;
    #panel;
    #context;
    /** @type {StoredCell[]} The cells as they were last loaded or saved. */
    #base = [];
    #savedState = "";
    #modifiedAt = "";
    /** @type {string | undefined} The file's hash, which JupyterLab forgets when the file is renamed. */
    #hash;
    /** When the learner last declined to combine two versions, or 0 if they have done it since. */
    declinedAt = 0;
    /** @type {Promise<unknown>} */
    #queue = Promise.resolve();

    /**
     * @param {import("@jupyterlab/services").ServiceManager.IManager} services
     * @param {NotebookPanel} panel
     */
    constructor(services, panel) {
      this.#services = services;
      this.#panel = panel;
      const { context } = panel;
      this.#context = context;
      const [save, revert] = [context.save.bind(context), context.revert.bind(context)];
      const load = async () => {
        await revert();
        this.#snapshot()();
      };
      // If two saves overlapped, such as ours and an autosave, the second would take the first for another tab's.
      context.save = () => {
        const requestedAt = Date.now();
        // An answer also counts for the saves that were waiting for it.
        return this.#enqueue(() => (requestedAt < this.declinedAt ? cancelSave() : this.#save(save, load)));
      };
      context.revert = load;
      this.#snapshot()();
      context.model.stateChanged.connect(() => queueMicrotask(() => this.#clearFalseDirtyFlag()));
      const poll = () => this.#poll(load).catch(() => {}); // JupyterLab reports a lost connection itself.
      const timer = setInterval(poll, POLL_MILLISECONDS);
      const listeners = new AbortController();
      window.addEventListener("focus", poll, { signal: listeners.signal });
      context.disposed.connect(() => {
        clearInterval(timer);
        listeners.abort();
      });
    }

    /** Whether the learner has changed, added, moved or deleted a cell since the last save. Outputs don't count. */
    get hasEdits() {
      const cells = this.#context.model.sharedModel.cells.map(({ id, source }) => ({ id, source }));
      return listSources(cells) !== listSources(this.#base);
    }

    get isRunning() {
      return [...this.#context.model.cells].some(
        (cell) => "executionState" in cell && cell.executionState === "running",
      );
    }

    /** @param {() => Promise<void>} action */
    #enqueue(action) {
      const result = this.#queue.then(action);
      this.#queue = result.catch(() => {});
      return result;
    }

    /** Leaves out what a kernel writes into a notebook when it starts. */
    #describeState() {
      const { cells, metadata } = this.#context.model.sharedModel.toJSON();
      return JSON.stringify([cells, { ...metadata, kernelspec: null, language_info: null }]);
    }

    /** Returns a function that records the present content as that of the file. */
    #snapshot() {
      const state = this.#describeState();
      return () => {
        this.#savedState = state;
        this.#hash = this.#context.contentsModel?.hash;
        [this.#base] = JSON.parse(state);
      };
    }

    #clearFalseDirtyFlag() {
      const { model, isDisposed } = this.#context;
      if (!isDisposed && model.dirty && this.#describeState() === this.#savedState) model.dirty = false;
    }

    /** Returns the file's content, if somebody else has changed it. */
    async #readIfChanged() {
      const { path, contentsModel } = this.#context;
      const { contents } = this.#services;
      // A save creates a missing file again, and reports any other problem.
      const file = await contents.get(path, { content: false, hash: true }).catch(() => undefined);
      if (!file || file.hash === (contentsModel?.hash ?? this.#hash)) return undefined;
      return (await contents.get(path, { type: "notebook", content: true })).content;
    }

    /** @param {() => Promise<void>} load */
    async #poll(load) {
      if (document.hidden || !this.#panel.isVisible || this.hasEdits || this.isRunning) return;
      // This mustn't count as activity, or a hub would never stop an idle server.
      const settings = this.#services.serverSettings;
      const address = `${settings.baseUrl}api/contents/${URLExt.encodeParts(this.#context.path)}`;
      const response = await ServerConnection.makeRequest(`${address}?content=0&no_track_activity=1`, {}, settings);
      const { last_modified: modifiedAt } = await response.json();
      if (!response.ok || [this.#modifiedAt, this.#context.contentsModel?.last_modified].includes(modifiedAt)) return;
      await this.#enqueue(async () => {
        if (!(await this.#readIfChanged())) this.#modifiedAt = modifiedAt;
        else if (!this.hasEdits && !this.isRunning) await this.#follow(load);
      });
    }

    /**
     * Loads the file, and keeps the learner's place, and what they type meanwhile.
     * @param {() => Promise<void>} load
     */
    async #follow(load) {
      const { content } = this.#panel;
      const { model } = this.#context;
      const { activeCell, mode, outerNode } = content;
      const activeId = activeCell?.model.id;
      const { top } = outerNode.getBoundingClientRect();
      const topId = content.widgets.find(({ node }) => node.getBoundingClientRect().bottom > top)?.model.id;
      const hadFocus = content.node.contains(document.activeElement);
      const base = new Map(this.#base.map((cell) => [cell.id, textOf(cell)]));
      const cells = model.sharedModel.toJSON().cells;
      /** @type {Map<string, string>} */
      const typed = new Map();
      for (const cell of model.sharedModel.cells) {
        typed.set(cell.id, cell.source);
        cell.changed.connect((_, { sourceChange }) => sourceChange && typed.set(cell.id, cell.source));
      }
      await load();
      let previous = -1;
      for (const cell of cells) {
        const id = String(cell.id);
        const source = typed.get(id) ?? "";
        let index = model.sharedModel.cells.findIndex((other) => other.id === id);
        if (source !== base.get(id)) {
          if (index < 0) {
            index = previous + 1;
            model.sharedModel.insertCell(index, cell);
          }
          const combined = model.sharedModel.getCell(index);
          // The file's output and card are those of other code.
          if (combined.source !== source && cell.cell_type === "code") combined.setMetadata(STATE_KEY, "edited");
          combined.source = source;
        }
        if (index >= 0) previous = index;
      }
      content.activeCellIndex = Math.max(
        0,
        content.widgets.findIndex((cell) => cell.model.id === activeId),
      );
      // The new cells have no heights yet, so a position in pixels would be lost.
      const topIndex = content.widgets.findIndex((cell) => cell.model.id === topId);
      if (topIndex > 0) content.scrollToItem(topIndex, "start").catch(() => {});
      if (!hadFocus) return;
      content.activate();
      content.mode = mode;
    }

    /**
     * @param {() => Promise<void>} save
     * @param {() => Promise<void>} load
     */
    async #save(save, load) {
      const file = await this.#readIfChanged();
      if (file) {
        if (!this.hasEdits && this.isRunning) return;
        if (this.hasEdits && listSources(file.cells) !== listSources(this.#base)) await this.#askToCombine(file);
        await this.#follow(load);
        if (!this.hasEdits) return;
      }
      const markSaved = this.#snapshot();
      await save();
      markSaved();
      this.declinedAt = 0;
    }

    /** @param {unknown} file */
    async #askToCombine(file) {
      const { button } = await showDialog({
        title: "You have changed this lesson in two places",
        body:
          "Another tab or program has saved this lesson, and this tab has changes of its own. " +
          "The lab can keep both. Where both have changed the same cell, this tab's text stays in the lesson, " +
          `and the other is in the folder ${BACKUP_FOLDER}.`,
        buttons: [Dialog.cancelButton({ label: "Not now" }), Dialog.okButton({ label: "Keep both" })],
      });
      this.declinedAt = button.accept ? 0 : Date.now();
      if (!button.accept) await cancelSave();
      const copy = await backUp(this.#services.contents, this.#context.path, "other-tab", file);
      Notification.info(`The other version is in ${copy}.`, { autoClose: NOTICE_MILLISECONDS });
    }
  }

  /** @param {import("@jupyterlab/services").ServiceManager.IManager} services */
  function announceBackups({ events }) {
    events.stream.connect((_, { action, path }) => {
      if (action !== "copy" || !String(path).startsWith(`${BACKUP_FOLDER}/`)) return;
      Notification.info(`A save removed an answer. The version before it is in ${path}.`, {
        autoClose: NOTICE_MILLISECONDS,
      });
    });
  }

  return { LessonFile, announceBackups };
}
