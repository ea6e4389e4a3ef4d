// The answers to a teacher's four questions, at the top of the dashboard.

import { byId, element, setText, update } from "./dom.js";

/** @import { ClassState, Learner } from "./api.js" */

const MAX_BADGES = 3;
const MAX_NAMES = 4;

/** Returns why a learner needs the teacher, or nothing. A lower rank is more urgent. @param {Learner} learner */
export function findNeed(learner) {
  if (learner.help) return { rank: 0, tone: "bad", label: "asks for help" };
  if (learner.problem) return { rank: 1, tone: "busy", label: "has a problem" };
  if (learner.stuck && learner.online) return { rank: 2, tone: "warning", label: "may be stuck" };
  return undefined;
}

/** @param {Learner} first @param {Learner} second */
export function compareByNeed(first, second) {
  return (findNeed(first)?.rank ?? 3) - (findNeed(second)?.rank ?? 3) || first.label.localeCompare(second.label);
}

/** @param {ClassState} state */
export function renderSummary(state) {
  renderNeeds(state.learners);
  renderReadiness(state);
  renderPositions(state.learners);
  renderWork(state.learners);
}

/** @param {string} id @param {string} text @param {string} tone */
function setFigure(id, text, tone = "") {
  setText(id, text);
  byId(id).className = `figure ${tone}`;
}

/** @param {Learner[]} learners */
function renderNeeds(learners) {
  const needy = learners.filter(findNeed).sort(compareByNeed);
  const figure = `${needy.length} learner${needy.length > 1 ? "s" : ""}`;
  setFigure("needs-count", needy.length ? figure : "Nobody", needy.length ? "bad" : "");
  const badges = needy.slice(0, MAX_BADGES).map((learner) => {
    const need = findNeed(learner);
    const badge = element("button", `badge ${need?.tone}`, `${learner.label} ${need?.label}`);
    badge.dataset.learner = learner.name;
    return badge;
  });
  if (!byId("needs").matches(":hover, :focus-within")) update(byId("needs"), badges);
}

/** @param {ClassState} state */
function renderReadiness({ learners, lesson, move }) {
  const done = learners.filter((learner) => learner.done).length;
  const tone = done && done === learners.length ? "good" : "";
  setFigure("ready-count", `${done} of ${learners.length} have finished ${lesson.slice(0, 2)}`, tone);
  byId("withdraw").hidden = !move;
  const waiting = learners.filter(({ offer }) => move && offer?.at === move.at);
  const going = waiting.filter(({ movingTo }) => movingTo).length;
  const parts = [going && `${going} on the way`, waiting.length - going && `${waiting.length - going} yet to go`];
  const status = `The move to ${move?.goal} is offered: ${parts.filter(Boolean).join(", ") || "nobody is waiting"}.`;
  setText("move-status", move ? status : "Optional exercises don't count.");
}

/** @param {Learner[]} learners */
function renderPositions(learners) {
  const online = learners.filter((learner) => learner.online).length;
  setFigure("where-count", `${online} of ${learners.length} online`);
  const lessons = learners.map((learner) => learner.in);
  const parts = [...new Set(lessons)].sort().map((number) => {
    const count = lessons.filter((other) => other === number).length;
    return number ? `${count} in lesson ${number}` : `${count} not started`;
  });
  setText("where", parts.reverse().join(" · "));
}

/** @param {Learner[]} learners */
function renderWork(learners) {
  const notebooks = learners.flatMap(({ label, day }) =>
    Object.entries(day)
      .filter(([, counts]) => counts && (counts.collected || counts.solved + counts.optional))
      .map(([number, counts]) => ({ name: `${label} (${number})`, isMissing: !counts?.collected })),
  );
  const missing = notebooks.filter(({ isMissing }) => isMissing).map(({ name }) => name);
  const collected = notebooks.length - missing.length;
  const figure = notebooks.length ? `${collected} of ${notebooks.length} collected` : "No notebook yet";
  setFigure("work-count", figure, missing.length ? "bad" : "");
  const names = missing.slice(0, MAX_NAMES).join(", ") + (missing.length > MAX_NAMES ? ", and others" : "");
  setText("work", missing.length ? `Missing: ${names}` : "A notebook arrives whenever it is saved.");
}
