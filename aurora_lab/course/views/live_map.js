// Shows what the kernel has drawn: the picture, its words, and what changed last. All names in it are escaped there.
function make(name, label, parent) {
  const node = document.createElement(name);
  node.className = `aurora-lab-map-${label}`;
  parent.append(node);
  return node;
}

// Tags and texts of the picture, in the order of their nodes.
const PARTS = /<[^>]*>|[^<]+/g;
const VALUE = /([\w:-]+)=(?:'([^']*)'|"([^"]*)")/g;
const SIGNS = { amp: "&", lt: "<", gt: ">", quot: '"', "#x27": "'" };
const plain = (text) => text.replace(/&(\w+|#x27);/g, (_, name) => SIGNS[name]);
const outline = (part) => (part.startsWith("<") ? part.replace(VALUE, "$1") : "");

// Most frames differ in a few texts, and there are four a second. Whole new pictures would pile up until the browser
// frees them, sometimes minutes later: so what has changed is written into the nodes that are there.
function redraw(picture, before, after) {
  const old = before.match(PARTS) ?? [];
  const now = after.match(PARTS) ?? [];
  if (old.length !== now.length || now.some((part, at) => outline(part) !== outline(old[at]))) {
    picture.innerHTML = after;
    return;
  }
  const nodes = document.createTreeWalker(picture, NodeFilter.SHOW_ELEMENT | NodeFilter.SHOW_TEXT);
  now.forEach((part, at) => {
    if (part.startsWith("</")) return;
    const node = nodes.nextNode();
    if (part === old[at]) return;
    if (!part.startsWith("<")) node.data = plain(part);
    else for (const [, name, one, two] of part.matchAll(VALUE)) node.setAttribute(name, plain(one ?? two));
  });
}

// A moved endpoint or a changed status stands out for a moment. Returns the function to call after each redraw.
function highlightChanges(picture) {
  let known;
  return () => {
    const nodes = picture.querySelectorAll(".al-arrow, .al-box");
    const keys = Array.from(nodes, (node) => `${node.classList} ${Object.values(node.dataset)}`);
    const isCalm = !known || matchMedia("(prefers-reduced-motion: reduce)").matches;
    nodes.forEach((node, at) => {
      if (isCalm || known.includes(keys[at])) return;
      const glow = (radius) => `drop-shadow(0 0 ${radius}px #e6b800) `.repeat(2);
      node.animate({ filter: [glow(4), glow(4), glow(0)] }, 2000);
    });
    known = keys;
  };
}

// While the map beside the notebook is showing, CSS replaces a cell's map with this line. See side_map.js.
function addCollapsedLine(root, model) {
  const line = make("p", "collapsed", root);
  line.append("The live map is beside the notebook. ");
  const button = make("button", "toggle", line);
  const report = () => {
    const isExpanded = root.hasAttribute("data-expanded");
    button.textContent = isExpanded ? "Hide this cell's map" : "Show this cell's map";
    if (!line.offsetWidth && !root.offsetWidth) return; // The whole notebook is hidden.
    model.set("is_collapsed", line.offsetWidth > 0 && !isExpanded);
    model.save_changes();
  };
  button.addEventListener("click", () => {
    root.toggleAttribute("data-expanded");
    report();
  });
  new ResizeObserver(report).observe(line);
}

// Offers the failover that has just happened, and returns the function that updates it. See failover_player.py.
function addFailover(parent) {
  const details = make("details", "failover", parent);
  const summary = make("summary", "summary", details);
  const player = make("div", "player", details);
  // JupyterLab would use these keys to move between cells.
  player.addEventListener("keydown", (event) => event.key.startsWith("Arrow") && event.stopPropagation());
  details.addEventListener("toggle", () => details.open && details.scrollIntoView({ block: "nearest" }));
  let shown = {};
  return (next = {}) => {
    // A failover that is no longer recent stays while the learner is looking at it.
    details.hidden = !next.key && !details.open;
    if (!next.html || next.version === shown.version) return;
    const steps = () => Array.from(player.querySelectorAll("input"));
    const at = next.key === shown.key ? steps().findIndex((step) => step.checked) : 0;
    const hadFocus = player.matches(":focus-within");
    summary.textContent = next.title;
    player.innerHTML = next.html;
    steps()[at].checked = true;
    if (hadFocus) steps()[at].focus({ preventScroll: true });
    shown = next;
  };
}

function render({ model, el }) {
  const root = make("section", "all", el);
  root.setAttribute("aria-label", "Live map of the region");
  if (model.save_changes) addCollapsedLine(root, model);
  const note = make("p", "note", root);
  const toggle = make("button", "toggle", root);
  let isFollowing = false;
  const picture = make("div", "picture", root);
  picture.setAttribute("role", "img");
  const changes = make("div", "changes", root);
  changes.setAttribute("role", "log");
  changes.setAttribute("aria-live", "polite");
  changes.setAttribute("aria-label", "What changed");
  const showFailover = addFailover(root);
  const highlight = highlightChanges(picture);
  // Each stays open or closed while its text changes.
  const activity = make("div", "activity", root);
  const fold = (title, parent) => {
    const more = make("details", "words", parent);
    make("summary", "summary", more).textContent = title;
    return make("pre", "text", more);
  };
  const folds = new Map();
  const words = fold("The map in words", root);

  let drawn = "";
  const set = (node, text) => {
    if (!node.firstChild) node.textContent = text;
    else if (node.firstChild.data !== text) node.firstChild.data = text;
  };
  // Lines are added and not written anew, so that a screen reader says each of them once.
  const appendChanges = (lines) => {
    const present = Array.from(changes.children, (line) => line.textContent);
    const known = lines.lastIndexOf(present.at(-1));
    for (const line of lines.slice(known + 1)) {
      const [, time, sentences] = line.match(/^(\S*)(.*)$/s);
      make("p", "line", changes).append(Object.assign(document.createElement("time"), { textContent: time }), sentences);
    }
    while (changes.children.length > lines.length) changes.firstChild.remove();
  };
  const update = () => {
    const [live, kept] = [model.get("shown"), model.get("kept")];
    const canFollow = live.state !== "still";
    const shown = kept?.svg && !(isFollowing && canFollow) ? kept : live;
    toggle.hidden = !(kept?.svg && canFollow);
    set(toggle, shown === live ? "Show it as it was" : "Show it live");
    root.dataset.state = shown.state;
    if (drawn !== shown.svg) {
      redraw(picture, drawn, shown.svg);
      drawn = shown.svg;
      highlight();
      picture.setAttribute("aria-label", shown.words);
    }
    set(note, shown.note);
    showFailover(model.get("failover"));
    appendChanges(shown.changes);
    for (const [title, lines] of shown.activity) {
      if (!folds.has(title)) folds.set(title, fold(title, activity));
      set(folds.get(title), lines);
    }
    set(words, shown.words);
  };
  toggle.addEventListener("click", () => {
    isFollowing = !isFollowing;
    update();
  });
  const events = ["change:shown", "change:kept", "change:failover"];
  for (const event of events) model.on(event, update);
  update();
  return () => events.forEach((event) => model.off(event, update));
}

export default { render };
