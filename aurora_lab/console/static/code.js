// "Show as code": the choice of language, copying, the host's buttons, and the history of this browser tab.

import { element, store } from "./dom.js";

const MAX_HISTORY_ENTRIES = 200;
const hostButtons = [];
let blockCount = 0;
let language = store.read("localStorage", "language", "cli");

const codeOf = (block, name) => block.querySelector(`pre[data-language=${name}]`).textContent;

export const history = () => store.read("sessionStorage", "history", []);

export function remember(block) {
  if (!block) return;
  const entry = { ...block.dataset, at: Date.now(), cli: codeOf(block, "cli"), boto3: codeOf(block, "boto3") };
  store.write("sessionStorage", "history", [...history(), entry].slice(-MAX_HISTORY_ENTRIES));
}

export function addCodeButton(label, handler) {
  hostButtons.push({ label, handler });
  enhanceCodeBlocks();
}

export async function copyText(text) {
  try {
    await navigator.clipboard.writeText(text);
  } catch {
    // The Clipboard API is missing on plain HTTP, as in a workshop's hub.
    const focused = document.activeElement;
    const field = document.body.appendChild(element("textarea", { value: text, className: "visually-hidden" }));
    field.select();
    const isCopied = document.execCommand("copy");
    field.remove();
    focused?.focus();
    if (!isCopied) throw new Error("The browser doesn't allow copying. Select the text instead.");
  }
  return "Copied.";
}

async function runHandler(block, handler) {
  const message = block.querySelector(".code-message");
  try {
    const scripts = { cli: codeOf(block, "cli"), boto3: codeOf(block, "boto3") };
    message.textContent = (await handler({ language, code: scripts[language], title: block.dataset.title, ...scripts })) ?? "";
  } catch (error) {
    message.textContent = error.message;
  }
}

export function enhanceCodeBlocks() {
  document.documentElement.dataset.language = language;
  for (const block of document.querySelectorAll("details.code")) {
    const radios = [...block.querySelectorAll(".segmented input")];
    const name = radios[0].name || `language-${++blockCount}`;
    for (const radio of radios) {
      Object.assign(radio, { name, checked: radio.value === language });
      radio.onchange = () => {
        language = radio.value;
        store.write("localStorage", "language", language);
        enhanceCodeBlocks();
      };
    }
    block.querySelector("[data-copy-code]").onclick = () => runHandler(block, ({ code }) => copyText(code));
    const buttons = hostButtons.map(({ label, handler }) =>
      element("button", { type: "button", className: "button small", onclick: () => runHandler(block, handler) }, label),
    );
    block.querySelector("[data-code-buttons]").replaceChildren(...buttons);
  }
}

/** Join the actions' Python. Each script is blocks of imports and clients, and then one block of calls. */
function joinPython(scripts) {
  const parts = scripts.map((script) => script.split("\n\n"));
  const setup = [...new Set(parts.flatMap((blocks) => blocks.slice(0, -1).join("\n").split("\n")))];
  const imports = setup.filter((line) => line.startsWith("import ")).sort();
  const clients = setup.filter((line) => !line.startsWith("import "));
  return [imports.join("\n"), clients.join("\n"), ...parts.map((blocks) => blocks.at(-1))].join("\n\n");
}

export function showHistory() {
  const entries = history();
  const all = {
    action: "all",
    title: "All actions, in order",
    cli: entries.map((entry) => entry.cli).join("\n\n"),
    boto3: joinPython(entries.map((entry) => entry.boto3)),
  };
  const panels = (entries.length ? [all, ...entries] : []).map((entry, index) => {
    const panel = document.getElementById("history-entry").content.firstElementChild.cloneNode(true);
    const block = panel.querySelector("details");
    panel.querySelector("h2").textContent = index ? `${index}. ${entry.title}` : entry.title;
    Object.assign(block.dataset, { action: entry.action, title: entry.title });
    for (const pre of block.querySelectorAll("pre")) pre.firstChild.textContent = entry[pre.dataset.language];
    block.open = index === 0;
    return panel;
  });
  document.getElementById("history").replaceChildren(...panels);
  document.getElementById("history-empty").hidden = entries.length > 0;
  Object.assign(document.getElementById("clear-history"), {
    hidden: entries.length === 0,
    onclick() {
      store.write("sessionStorage", "history", []);
      showHistory();
    },
  });
  enhanceCodeBlocks();
}
