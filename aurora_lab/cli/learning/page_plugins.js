"use strict";
// In a block, so that its names are not the whole page's.
{
  // Reads the page for those who come back again whenever its tab is chosen: JupyterLab itself would show it as it was
  // when it was opened, with questions that are answered by now.
  const homeTab = {
    id: "aurora-lab:home-tab",
    autoStart: true,
    activate: (app) => {
      app.shell.currentChanged?.connect((_, { newValue }) => {
        const context = newValue?.context;
        if (context?.path === "Home.md" && !context.model.dirty) context.revert();
      });
    },
  };

  // A button above each lesson, which saves it, and shows beside it what `aurora-lab points` says: see points_server.py.
  const points = {
    id: "aurora-lab:points",
    autoStart: true,
    activate: (app) => {
      app.docRegistry.addWidgetExtension("Notebook", {
        createNew: (panel, context) => {
          context.ready.then(() => addButton(app, panel, context));
        },
      });
    },
  };

  async function addButton(app, panel, context) {
    const about = context.model.getMetadata("aurora_lab") ?? {};
    if (!("lesson" in about || "night" in about)) return;
    const { ToolbarButton } = await library("@jupyterlab/ui-components");
    const { Widget } = await library("@lumino/widgets");
    let side = null;
    let asking = null;

    function openSide() {
      side = new (class extends Widget {
        onCloseRequest() {
          asking?.abort();
          this.dispose();
        }
      })();
      side.id = `aurora-lab-points-${panel.id}`;
      side.addClass("aurora-lab-points");
      Object.assign(side.title, { label: "Points", caption: context.path, closable: true });
      Object.assign(side.node.style, { overflow: "auto", padding: "8px 12px", background: "var(--jp-layout-color1)" });
      app.shell.add(side, "main", { mode: "split-right", ref: panel.id });
    }

    async function onClick() {
      if (!side || side.isDisposed) openSide();
      app.shell.activateById(side.id);
      if (asking && !asking.signal.aborted) return;
      const { node } = side;
      const mine = (asking = new AbortController());
      node.textContent =
        "Your notebook is running in a new region, as it would for a grader. That can take a few minutes. " +
        "You can keep working; to stop it, close this tab.";
      try {
        await context.save();
        node.innerHTML = await ask(app.serviceManager.serverSettings, context.path, mine.signal);
      } catch (error) {
        node.textContent = `The notebook wasn't graded. ${error.message}`;
      } finally {
        mine.abort();
      }
    }

    const tooltip = "Would this get the points? Saves the notebook, and runs it as a grader would.";
    // Further right, it would be folded away as soon as the cards take half of the window.
    panel.toolbar.insertAfter("save", "aurora-lab-points", new ToolbarButton({ label: "Points", tooltip, onClick }));
  }

  // The cards as HTML, in which the server has escaped all text.
  async function ask(settings, path, signal) {
    const { ServerConnection } = await library("@jupyterlab/services");
    const request = { method: "POST", body: JSON.stringify({ path }), signal };
    const answer = await ServerConnection.makeRequest(`${settings.baseUrl}aurora-lab/points`, request, settings);
    const { cards, message } = await answer.json();
    if (!cards) throw new Error(message);
    return cards;
  }

  // As webpack would import from JupyterLab, and export to it, without a build.
  let shared;
  async function library(name) {
    const [version] = Object.values(shared[name]);
    return (await version.get())();
  }

  window._JUPYTERLAB = window._JUPYTERLAB ?? {};
  window._JUPYTERLAB["aurora-lab"] = {
    init: async (scope) => {
      shared = scope;
    },
    get: async () => () => ({ __esModule: true, default: [homeTab, points] }),
  };
}
