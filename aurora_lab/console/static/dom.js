// Fetches pages, and merges them into the open one without disturbing focus, selection or input.

export const store = {
  read(storage, key, fallback) {
    try {
      return JSON.parse(window[storage].getItem(`aurora-console:${key}`)) ?? fallback;
    } catch {
      return fallback;
    }
  },
  write(storage, key, value) {
    try {
      window[storage].setItem(`aurora-console:${key}`, JSON.stringify(value));
      return true;
    } catch {
      return false; // Storage is blocked or full.
    }
  },
};

export function element(tag, properties = {}, ...children) {
  const node = Object.assign(document.createElement(tag), properties);
  node.append(...children);
  return node;
}

export function notice(tone, text) {
  return element("p", { className: `notice ${tone}` }, text);
}

/** Fetch a page. `problem` says what is wrong if the caller doesn't find the element that it expects. */
export async function fetchPage(url, formData) {
  try {
    const response = await fetch(url, formData ? { method: "POST", body: new URLSearchParams(formData) } : {});
    const text = await response.text();
    const isHtml = response.headers.get("Content-Type")?.startsWith("text/html");
    const page = new DOMParser().parseFromString(isHtml ? text : "", "text/html");
    localizeTimes(page);
    const problem = isHtml ? page.getElementById("error-message")?.textContent : text;
    return { ok: response.ok, text, page, problem: problem || "The console refused the request. Reload the page." };
  } catch {
    const page = document.implementation.createHTMLDocument();
    return { ok: false, text: "", page, problem: "The console isn't answering. Is it still running?" };
  }
}

const pad = (number) => String(number).padStart(2, "0");

function localIso(date) {
  return new Date(date - date.getTimezoneOffset() * 60_000).toISOString().slice(0, 19);
}

export function utcOffset(date) {
  const minutes = Math.abs(date.getTimezoneOffset());
  return `${date.getTimezoneOffset() > 0 ? "-" : "+"}${pad(Math.floor(minutes / 60))}:${pad(minutes % 60)}`;
}

/** Convert the server's times, which are in UTC, to the browser's time zone. */
export function localizeTimes(root) {
  for (const time of root.querySelectorAll("time[datetime]")) {
    const date = new Date(time.dateTime);
    time.title = `UTC${utcOffset(date)}`;
    const [day, clock] = localIso(date).split("T");
    time.textContent = "clock" in time.dataset ? clock : `${day} ${clock}`;
  }
  for (const input of root.querySelectorAll("input[type=datetime-local]")) {
    const date = new Date(input.defaultValue + input.nextElementSibling.value);
    if (Number.isNaN(date.getTime())) continue;
    input.defaultValue = localIso(date);
    input.nextElementSibling.value = utcOffset(date);
  }
}

/** Make the children of `parent` equal to those of `fresh`, reusing the nodes that are still there. */
export function morphChildren(parent, fresh) {
  const freshIds = new Set([...fresh.children].map((child) => child.id));
  const keyed = new Map();
  for (const child of [...parent.children].filter((child) => child.id)) {
    if (freshIds.has(child.id)) keyed.set(child.id, child);
    else child.remove();
  }
  let cursor = parent.firstChild;
  for (const node of [...fresh.childNodes]) {
    const match = node.id ? keyed.get(node.id) : cursor?.id ? null : cursor;
    if (match?.nodeName !== node.nodeName) {
      parent.insertBefore(node, cursor);
      continue;
    }
    // Moving a node would take away its focus, so remove what is in the way instead.
    while (cursor !== match && !cursor.id) {
      cursor = cursor.nextSibling;
      cursor.previousSibling.remove();
    }
    if (cursor === match) cursor = cursor.nextSibling;
    else parent.insertBefore(match, cursor);
    morph(match, node);
    keyed.delete(node.id);
  }
  keyed.forEach((stale) => (stale === cursor ? null : stale.remove()));
  while (cursor) {
    const stale = cursor;
    cursor = cursor.nextSibling;
    stale.remove();
  }
}

function morph(node, fresh) {
  if (node.nodeType !== Node.ELEMENT_NODE) {
    // Appending keeps a selection in a growing log.
    if (fresh.data.startsWith(node.data)) node.appendData(fresh.data.slice(node.length));
    else node.data = fresh.data;
    return;
  }
  if (node.hasAttribute("data-live")) return; // It refreshes itself.
  for (const name of new Set([...node.getAttributeNames(), ...fresh.getAttributeNames()])) {
    if (name === "open" || name === "data-copied") continue; // These are the user's state.
    if (!fresh.hasAttribute(name)) node.removeAttribute(name);
    else if (node.getAttribute(name) !== fresh.getAttribute(name)) node.setAttribute(name, fresh.getAttribute(name));
  }
  morphChildren(node, fresh);
}
