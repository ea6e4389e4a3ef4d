// Keeps each element with `data-live` up to date, by polling the URL in that attribute, or else the page's own.

import { fetchPage, morphChildren, notice } from "./dom.js";

const POLL_MILLISECONDS = 400;
const wakers = new Map();
const problems = new Map();

function reportProblem(region, problem) {
  if (problem === problems.get(region)) return;
  if (problem) problems.set(region, problem);
  else problems.delete(region);
  const [first] = problems.values();
  document.getElementById("live-problem").replaceChildren(...(first ? [notice("warning", first)] : []));
}

async function poll(region) {
  const currentUrl = () => region.dataset.live || location.href;
  let lastText = "";
  let isStale = Boolean(region.dataset.live);
  while (region.isConnected) {
    if (!isStale) {
      await new Promise((resolve) => {
        wakers.set(region, resolve);
        setTimeout(resolve, Number(region.dataset.interval) || POLL_MILLISECONDS);
      });
    }
    isStale = false;
    wakers.set(region, () => (isStale = true));
    // A panel in a background tab of JupyterLab has no size.
    if (document.hidden || !window.innerWidth) continue;
    const url = currentUrl();
    const { ok, text, page, problem } = await fetchPage(url);
    if (url !== currentUrl()) continue; // The selection or the filter has changed meanwhile.
    const fresh = page.getElementById(region.id);
    if (!fresh && ok && region.id === "page-error") return location.reload();
    reportProblem(region, fresh ? undefined : problem);
    if (fresh && (text !== lastText || region.querySelector("[data-outdated]"))) morphChildren(region, fresh);
    lastText = text;
  }
  reportProblem(region, undefined);
}

/** Put a filter or the selected row into the URL, and fetch the page for it. */
function applyQuery(input) {
  const url = new URL(location.href);
  if (input.value) url.searchParams.set(input.name, input.value);
  else url.searchParams.delete(input.name);
  history.replaceState(null, "", url);
  if (input.name === "selected") {
    // Until the new links arrive, a click must not reach the row that was selected before.
    document.getElementById("toolbar").dataset.outdated = "";
    document.querySelectorAll("#actions .menu-items > *").forEach((item) => item.remove());
    document.querySelector("a#modify")?.removeAttribute("href");
  }
  wakers.forEach((wake) => wake());
}

export function startLiveUpdates() {
  const started = new WeakSet();
  const startNew = () => {
    for (const region of document.querySelectorAll("[data-live]")) {
      if (!started.has(region)) poll(region);
      started.add(region);
    }
  };
  startNew();
  new MutationObserver(startNew).observe(document.body, { childList: true, subtree: true });
  document.addEventListener("visibilitychange", () => wakers.forEach((wake) => wake()));
  document.addEventListener("input", ({ target }) => target.matches("[data-query]") && applyQuery(target));
  document.addEventListener("click", ({ target }) => {
    if (!target.closest("a, input") && getSelection().isCollapsed) {
      target.closest(".tree tr")?.querySelector("input[type=radio]")?.click();
    }
  });
}
