// The entry point: starts what the page has, and handles the controls that every page shares.

import { addCodeButton, copyText, enhanceCodeBlocks, history, showHistory } from "./code.js";
import { localizeTimes, store } from "./dom.js";
import { startForm } from "./form.js";
import { startLiveUpdates } from "./live.js";
import { startQueryEditor } from "./query.js";

const COPIED_MILLISECONDS = 1500;

/** For the scripts of the console's host. */
window.auroraConsole = { addCodeButton, history };

function showPendingBanner() {
  const html = store.read("sessionStorage", "banner", "");
  if (!html) return;
  store.write("sessionStorage", "banner", ""); // It may hold a password.
  document.getElementById("banner").innerHTML = html; // The server has rendered and escaped it.
}

function toggleTheme() {
  const root = document.documentElement;
  const current = root.dataset.theme ?? (matchMedia("(prefers-color-scheme: dark)").matches ? "dark" : "light");
  root.dataset.theme = current === "dark" ? "light" : "dark";
  store.write("localStorage", "theme", root.dataset.theme);
}

async function copyValue(button) {
  await copyText(button.previousElementSibling.textContent);
  button.dataset.copied = "";
  setTimeout(() => delete button.dataset.copied, COPIED_MILLISECONDS);
}

function closeMenusOutside(target) {
  for (const menu of document.querySelectorAll("details.menu[open]")) menu.open = menu.contains(target);
}

function handleMenuKey(event) {
  const menu = event.target.closest("details.menu[open]");
  const direction = { ArrowDown: 1, ArrowUp: -1 }[event.key];
  if (menu && event.key === "Escape") {
    menu.open = false;
    menu.querySelector("summary").focus();
  } else if (menu && direction) {
    event.preventDefault();
    const stops = [...menu.querySelectorAll("summary, a")];
    stops.at((stops.indexOf(event.target) + direction) % stops.length).focus();
  }
}

document.addEventListener("click", ({ target }) => {
  closeMenusOutside(target);
  if (target.closest("#theme-toggle")) toggleTheme();
  if (target.closest("[data-copy]")) copyValue(target.closest("[data-copy]"));
  if (target.closest("[data-dismiss]")) {
    target.closest(".banner").remove();
    document.getElementById("main").focus();
  }
});
document.addEventListener("focusin", ({ target }) => target.id === "main" || closeMenusOutside(target));
document.addEventListener("keydown", handleMenuKey);

localizeTimes(document);
showPendingBanner();
enhanceCodeBlocks();
startLiveUpdates();
for (const [id, start] of Object.entries({ form: startForm, "query-form": startQueryEditor, history: showHistory })) {
  if (document.getElementById(id)) start(document.getElementById(id));
}
