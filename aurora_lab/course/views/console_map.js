// Polls console_map.py for frames, and passes them to the notebook's widget in place of its kernel.
import widget from "./live_map.js";

const POLL_MILLISECONDS = 400;
const container = document.getElementById("live-map");
const errorLine = document.getElementById("live-map-error");
let frame;
let onChange;
const model = { get: (name) => (name === "shown" ? frame : frame[name]), on: (_, callback) => (onChange = callback) };

async function fetchFrame() {
  const query = new URLSearchParams({ width: container.clientWidth, failover: frame?.failover.version ?? "" });
  const response = await fetch(`${container.dataset.frameUrl}?${query}`).catch(() => null);
  const body = await response?.json().catch(() => null);
  if (response?.ok && body) return body;
  throw new Error(body?.message ?? "The map isn't being updated, because the console or the region doesn't answer.");
}

async function poll() {
  // The width is 0 while JupyterLab shows another tab in the panel's place.
  if (!document.hidden && container.clientWidth) {
    try {
      frame = await fetchFrame();
      errorLine.hidden = true;
      if (onChange) onChange();
      else widget.render({ model, el: container });
    } catch (error) {
      if (errorLine.textContent !== error.message) errorLine.textContent = error.message;
      errorLine.hidden = false;
    }
  }
  setTimeout(poll, POLL_MILLISECONDS);
}

poll();
